# shellcheck shell=sh
# What an observer finds out. Each command must succeed.
klamm cluster info
klamm cluster health -o json | grep -q '"services"'
klamm cluster config
klamm cluster balancer
klamm node list
klamm doctor
klamm topic list
klamm topic describe orders
klamm topic list --deleted
klamm group list
klamm group describe billing
klamm group lag billing
klamm explain group billing | grep -q 'no members'
klamm share list
klamm queue list
klamm queue describe emails
klamm txn list
klamm txn hanging
klamm user list
klamm acl list
klamm quota list
klamm team list
klamm schema list
klamm connect list
klamm connect status copy
klamm table list
klamm table describe orders
klamm job list
klamm mirror list
klamm backup list
klamm sql 'SHOW STREAMS; SHOW VIEWS; SHOW QUERIES; DESCRIBE notes'
