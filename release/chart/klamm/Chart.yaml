apiVersion: v2
name: klamm
description: A cluster of Klamm, a broker that every Kafka client can use
type: application
# release/build writes the version of the program here.
version: 0.7.0
appVersion: 0.7.0
kubeVersion: ">=1.28.0-0" # the first that labels pods with their index
keywords: [kafka, broker, streaming]
