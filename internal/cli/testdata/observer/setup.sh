# shellcheck shell=sh
# What the administrator builds before the observer looks. Every record and password has the word CONFIDENTIAL.
echo CONFIDENTIAL > secret.txt
klamm user add bob --password file:secret.txt
klamm acl grant bob --role consumer topic:orders group:billing
klamm quota set --user bob --produce 1MB

echo watching > observer.txt
klamm user add olga --password file:observer.txt
klamm acl grant olga --role observer

klamm topic create orders gone -p 1
klamm topic delete gone -y
printf '{"note":"CONFIDENTIAL"}\n{"note":"CONFIDENTIAL"}\n' | klamm produce orders
klamm consume orders -o start -n 1 --group billing

klamm queue create paused
klamm queue pause paused
klamm queue create emails
printf 'CONFIDENTIAL\nCONFIDENTIAL\n' | klamm queue send emails
echo CONFIDENTIAL | klamm queue send emails --delay 7d
klamm queue work emails -n 1 -- sh -c 'exit 65' || true
until klamm queue dead emails -o jsonl | grep -q .; do :; done

echo '"string"' > note.avsc
klamm schema create notes-value note.avsc

cat > copy.properties <<END
name=copy
connector.class=FileStreamSink
topics=orders
file=$PWD/files/copy.txt
value.converter=StringConverter
consumer.override.sasl.username=bob
consumer.override.sasl.password=CONFIDENTIAL
consumer.override.group.id=copy
END
klamm acl grant bob --role consumer group:copy
klamm connect create copy.properties
mkdir -p files/lake
klamm table create orders --format text --warehouse files/lake

klamm sql "CREATE STREAM orders (note text) WITH (kafka_topic='orders', value_format='JSON');
  CREATE TYPE address AS STRUCT<city text>;
  CREATE STREAM copies AS SELECT * FROM orders;
  CREATE MATERIALIZED VIEW notes WITH (kafka_topic='notes') AS SELECT note, count(*) FROM orders GROUP BY note;
  REFRESH MATERIALIZED VIEW notes"
klamm backup create
