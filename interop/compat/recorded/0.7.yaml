# Recorded from the release's own binary by the suite compat.
0.7/connector/collect-logs:
  line 25: |
    would create connector logs
  line 81: |
    would create connector syslog
  line 101: |
    would create connector otlp
0.7/connector/connect:
  line 30: |
    would create connector lines
0.7/connector/connect-datagen:
  line 6: |
    would create connector pageviews
0.7/connector/connect-http:
  line 6: |
    would create connector webhook
0.7/connector/connect-java: {}
0.7/connector/connect-jdbc:
  line 11: |
    would create connector to-table
  line 25: |
    would create connector from-table
  line 282: |
    would create connector copy
0.7/connector/connect-messaging:
  line 14: |
    would create connector sensors
  line 82: |
    would create connector orders
0.7/connector/connect-mysql:
  line 21: |
    would create connector shop
0.7/connector/connect-postgres:
  line 10: |
    would create connector shop
0.7/connector/connect-search:
  line 7: |
    would create connector search
0.7/connector/connect-storage:
  line 8: |
    would create connector orders-to-s3
0.7/connector/database-to-view: {}
0.7/connector/iceberg: {}
0.7/guide/README: {}
0.7/guide/acls: {}
0.7/guide/admin: {}
0.7/guide/backup:
  'end: records of orders-before': |-
    null `one`
    null `two`
    null `three`
  'end: settings of orders': partitions=1 klamm.backup.include=true
  'end: settings of orders-before': partitions=1 klamm.backup.include=true
0.7/guide/cli-reference:
  'end: records of orders': null `two apples`
  'end: settings of orders': partitions=2
0.7/guide/cluster-reference:
  'end: records of orders': null `hello`
  'end: settings of orders': partitions=1
0.7/guide/clusters: {}
0.7/guide/collect-logs:
  'end: records of logs': |-
    `app/shop.log` `{"level":"info","message":"order 1 paid"}`
    `app/shop.log` `{"level":"error","message":"order 2 has no card"}`
    `app/shop.log` `{"message":"the payment thread died\njava.lang.IllegalStateException: no card\n    at shop.Orders.pay(Orders.java:42)"}`
    `app/shop.log` `{"level":"error","message":"order 3 has no address"}`
    `app/shop.log` `{"level":"info","message":"order 4 paid"}`
  'end: settings of logs': partitions=1
0.7/guide/come-from-kafka:
  'end: settings of orders': partitions=2
0.7/guide/configure-a-node: {}
0.7/guide/connect:
  'end: records of lines': |-
    null `one`
    null `two`
  'end: settings of lines': partitions=1
0.7/guide/connect-jdbc:
  'end: records of customers': null `{"id":1,"name":"Ada"}`
  'end: records of shop-customers': null `{"id":1,"name":"Ada"}`
  'end: settings of customers': partitions=1
  'end: settings of shop-customers': partitions=1
0.7/guide/connect-to-a-cluster:
  'line 68: settings of orders': partitions=1
  'line 92: settings of orders': partitions=1
0.7/guide/copy-a-topic:
  'end: records of copy': |-
    `1000` in 4 `order 1000`
    `100` in 3 `order 100`
    `101` in 2 `order 101`
    `102` in 3 `order 102`
    `103` in 2 `order 103`
    `104` in 5 `order 104`
    `105` in 5 `order 105`
    `106` in 0 `order 106`
    `107` in 3 `or... 1000 lines, e72dd850114065ff
  'end: records of errors': |-
    `113` in 4 `order 113`
    `130` in 2 `order 130`
    `131` in 0 `order 131`
    `132` in 3 `order 132`
    `133` in 5 `order 133`
    `134` in 0 `order 134`
    `135` in 2 `order 135`
    `136` in 4 `order 136`
    `137` in 0 `order 137`
    `138` in 2 `order 138`
    `139` in 2 `order 139`
    `13` in 1 `order 13`
    `213` in 2 `order 213`
    `313` in 0 `order 313`
    `413` in 5 `order 413`
    `513` in 5 `order 513`
    `613` in 3 `order 613`
    `713` in 2 `order 713`
    `813` in 2 `order 813`
    `913` in 0 `order 913`
  'end: records of orders': |-
    `1000` in 4 `order 1000`
    `100` in 3 `order 100`
    `101` in 2 `order 101`
    `102` in 3 `order 102`
    `103` in 2 `order 103`
    `104` in 5 `order 104`
    `105` in 5 `order 105`
    `106` in 0 `order 106`
    `107` in 3 `or... 1000 lines, e72dd850114065ff
  'end: settings of copy': partitions=6
  'end: settings of errors': partitions=6
  'end: settings of orders': partitions=6 retention.ms=3600000
0.7/guide/demo: {}
0.7/guide/deployment-reference: {}
0.7/guide/failover: {}
0.7/guide/getting-started:
  'line 120: records of orders': |-
    `alice` in 0 `coffee`
    `alice` in 0 `cake`
    `alice` in 0 `water`
    `bob` in 0 `tea`
  'line 120: records of sales': |-
    null `{"item":"tea","price":3}`
    null `{"item":"tea","price":4}`
  'line 120: settings of orders': partitions=3
  'line 120: settings of sales': partitions=1
0.7/guide/groups:
  'line 84: records of orders': |-
    null `100`
    null `10`
    null `11`
    null `12`
    null `13`
    null `14`
    null `15`
    null `16`
    null `17`
    null `18`
    null `19`
    null `1`
    null `20`
    null `21`
    null `22`
    null `23`
    null `24`
    null `25`
    null `26`
    null `27`
    ... 100 lines, 6cb30bc7b8f90f9f
  'line 84: settings of orders': partitions=2
0.7/guide/groups-reference:
  'end: records of orders': |-
    null `1`
    null `2`
    null `3`
    null `4`
    null `5`
    null `6`
    null `7`
    null `8`
    null `9`
    null `10`
    null `11`
    null `12`
    null `13`
    null `14`
    null `15`
    null `16`
    null `17`
    null `18`
    null `19`
    null `20`
    null `21`... 100 lines, b5959aef28f15aa8
  'end: settings of orders': partitions=1
0.7/guide/job-queue:
  'line 48: records of emails': |-
    null `welcome ada`
    null `welcome bob`
  'line 48: settings of dlq.emails': partitions=1 cleanup.policy=delete errors.deadletterqueue.group.enable=true max.message.bytes=67108864 retention.bytes=-1 retention.ms=-1 segment.bytes=67108864
  'line 48: settings of emails': partitions=1 cleanup.policy=delete klamm.queue.enable=true retention.bytes=-1 retention.ms=-1 segment.bytes=67108864
  'line 48: settings of emails.later': partitions=1 cleanup.policy=delete klamm.delay.target=emails message.timestamp.type=LogAppendTime retention.bytes=-1 retention.ms=-1 segment.bytes=67108864
  'line 119: records of emails': |-
    null `welcome ada`
    null `welcome bob`
    null `remind ada`
  'line 119: records of emails.later': |-
    null `survey ada` x-delay=`604800000`
    null `remind ada` x-delay=`1000`
  'line 119: settings of dlq.emails': partitions=1 cleanup.policy=delete errors.deadletterqueue.group.enable=true max.message.bytes=67108864 retention.bytes=-1 retention.ms=-1 segment.bytes=67108864
  'line 119: settings of emails': partitions=1 cleanup.policy=delete klamm.queue.enable=true retention.bytes=-1 retention.ms=-1 segment.bytes=67108864
  'line 119: settings of emails.later': partitions=1 cleanup.policy=delete klamm.delay.target=emails message.timestamp.type=LogAppendTime retention.bytes=-1 retention.ms=-1 segment.bytes=67108864
0.7/guide/kafka-reference:
  'end: records of orders': |-
    null `10`
    null `1`
    null `2`
    null `3`
    null `4`
    null `5`
    null `6`
    null `7`
    null `8`
    null `9`
  'end: settings of orders': partitions=2 retention.ms=3600000
0.7/guide/logins: {}
0.7/guide/migrate: {}
0.7/guide/produce-and-consume:
  'line 108: records of numbers': |-
    null `1`
    null `2`
    null `3`
    null `4`
    null `5`
    null `6`
    null `7`
    null `8`
    null `9`
    null `10`
    null `11`
    null `12`
    null `13`
    null `14`
    null `15`
    null `16`
    null `17`
    null `18`
    null `19`
    null `20`
    null `21`... 1000 lines, a5a4c4052e4dc015
  'line 108: records of orders': |-
    `a` in 1 `1`
    `b` in 2 `2`
    `bob` in 1 `{"customer":"bob","total":12.5}`
    `c` in 2 `late` at 1700000000000
    `customer-7` in 0 `to all` source=`shop` trace=`4711`
  'line 108: records of orders-copy': |-
    `a` in 1 `1`
    `b` in 2 `2`
    `c` in 2 `late` at 1700000000000
    `customer-7` in 0 `to all` source=`shop` trace=`4711`
  'line 108: records of sales': '`1` `{"id":1,"zip":"01067","total":12.50}`'
  'line 108: settings of numbers': partitions=1
  'line 108: settings of orders': partitions=3
  'line 108: settings of orders-copy': partitions=3
  'line 108: settings of sales': partitions=1
0.7/guide/queues-reference:
  'end: settings of dlq.emails': partitions=1 cleanup.policy=delete errors.deadletterqueue.group.enable=true max.message.bytes=67108864 retention.bytes=-1 retention.ms=-1 segment.bytes=67108864
  'end: settings of emails': partitions=1 cleanup.policy=delete klamm.queue.enable=true retention.bytes=-1 retention.ms=-1 segment.bytes=67108864
  'end: settings of emails.later': partitions=1 cleanup.policy=delete klamm.delay.target=emails message.timestamp.type=LogAppendTime retention.bytes=-1 retention.ms=-1 segment.bytes=67108864
0.7/guide/quotas: {}
0.7/guide/run-in-production: {}
0.7/guide/schemas:
  'end: schema 1 of orders-value': '{"type":"record","name":"Order","fields":[{"name":"id","type":"long"},{"name":"customer","type":"string"}]}'
  'end: schema 2 of orders-value': '{"type":"record","name":"Order","fields":[{"name":"id","type":"long"},{"name":"customer","type":"string"},{"name":"total","type":"double","default":0}]}'
  'line 131: records of orders': null "\x00\x00\x00\x00\x01\x02\x06ada"
  'line 131: settings of orders': partitions=1 klamm.value.payload.validation=true
0.7/guide/schemas-reference:
  'end: schema 1 of money.proto': |
    syntax = "proto3";

    message Money {
      int64 cents = 1;
    }
  'end: schema 1 of payments-value': |
    syntax = "proto3";

    import "money.proto";

    message Payment {
      .Money amount = 1;
    }
0.7/guide/script-with-klamm:
  'line 57: records of orders': null `two apples`
  'line 57: settings of orders': partitions=2
  'line 57: settings of payments': partitions=1
  'line 63: records of orders': null `two apples`
  'line 63: settings of orders': partitions=2
  'line 83: records of orders': null `two apples`
  'line 83: settings of orders': partitions=2
  'line 83: settings of payments': partitions=1
0.7/guide/secure: {}
0.7/guide/share-groups:
  'line 78: records of images': |-
    null `1`
    null `2`
    null `3`
    null `4`
    null `5`
    null `6`
    null `7`
    null `8`
    null `9`
    null `10`
  'line 78: settings of dlq.images': partitions=1 errors.deadletterqueue.group.enable=true
  'line 78: settings of images': partitions=1
0.7/guide/sql:
  'line 110: records of customers': |-
    `ann` `{"PLAN":"paid"}`
    `bob` `{"PLAN":"free"}`
  'line 110: records of orders': |-
    null `{"id": 1, "customer": "ann", "region": "north", "amount": 20.5}`
    null `{"id": 2, "customer": "bob", "region": "south", "amount": 7.0}`
    null `{"id": 3, "customer": "ann", "region": "north", "amount": 12.0}`
    null `{"id": 4, "customer": "bob", "region": "south", "amount": 3.25}`
  'line 110: records of totals': |-
    `{"customer":"ann"}` `{"customer":"ann","total":32.5}`
    `{"customer":"bob"}` `{"customer":"bob","total":10.25}`
  'line 110: settings of customers': partitions=1 cleanup.policy=compact
  'line 110: settings of orders': partitions=1
  'line 110: settings of totals': partitions=1 cleanup.policy=compact max.message.bytes=8388608 min.compaction.lag.ms=300000 segment.bytes=67108864 segment.ms=600000
0.7/guide/sql-clients: {}
0.7/guide/sql-dialects:
  'end: records of visits': |-
    null `{"page": "home", "at": "2026-03-01T09:10:00Z", "paid": 20, "user": {"country": "de"}}`
    null `{"page": "cart", "at": "2026-03-01T23:40:00Z", "user": {"country": "fr"}}`
    null `{"page": "home", "at": "2026-03-02T08:05:00Z", "user": {"country": "de"}}`
  'end: settings of visits': partitions=1
0.7/guide/sql-streaming:
  'end: records of sales': |-
    null `{"CUSTOMER":"ann","AMOUNT":20.50}`
    null `{"CUSTOMER":"bob","AMOUNT":7.00}`
    null `{"CUSTOMER":"ann","AMOUNT":12.00}`
    null `{"CUSTOMER":"bob","AMOUNT":3.25}`
  'end: settings of sales': partitions=1 cleanup.policy=delete
  'line 56: records of TOTALS': |-
    `ann` `{"TOTAL":32.50}`
    `bob` `{"TOTAL":10.25}`
  'line 56: records of sales': |-
    null `{"CUSTOMER":"ann","AMOUNT":20.50}`
    null `{"CUSTOMER":"bob","AMOUNT":7.00}`
    null `{"CUSTOMER":"ann","AMOUNT":12.00}`
    null `{"CUSTOMER":"bob","AMOUNT":3.25}`
  'line 56: settings of TOTALS': partitions=1 cleanup.policy=compact
  'line 56: settings of sales': partitions=1 cleanup.policy=delete
0.7/guide/tiered-storage:
  'end: records of orders': |-
    null `one`
    null `two`
    null `three`
  'end: settings of orders': partitions=1 local.retention.ms=1000 remote.storage.enable=true
0.7/guide/topics:
  'line 113: settings of audit': partitions=1 compression.type=zstd retention.ms=-1
  'line 130: records of profiles': |-
    `ann` `Paris`
    `bob` null
  'line 130: settings of audit': partitions=1 compression.type=zstd retention.ms=-1
  'line 130: settings of audit-test': partitions=1 compression.type=zstd retention.ms=-1
  'line 130: settings of orders': partitions=6 retention.ms=3600000
  'line 130: settings of profiles': partitions=1 cleanup.policy=compact segment.ms=3600000
0.7/guide/topics-reference:
  'end: records of orders': |-
    `1000` in 4 `order 1000`
    `100` in 3 `order 100`
    `101` in 2 `order 101`
    `102` in 3 `order 102`
    `103` in 2 `order 103`
    `104` in 5 `order 104`
    `105` in 5 `order 105`
    `106` in 0 `order 106`
    `107` in 3 `or... 1000 lines, e72dd850114065ff
  'end: settings of orders': partitions=6
0.7/guide/use-http:
  'line 102: records of orders': |-
    `"alice"` `{"id":2}`
    `"bob"` `{"id":3}`
    null `{"id":1}`
  'line 102: settings of orders': partitions=1
0.7/guide/views:
  'end: records of orders': |-
    "\x00\x00\x00\x01" `{"COUNTRY":"NO","STATUS":"paid","TOTAL":20}`
    "\x00\x00\x00\x02" `{"COUNTRY":"NO","STATUS":"paid","TOTAL":5}`
    "\x00\x00\x00\x03" `{"COUNTRY":"DE","STATUS":"refunded","TOTAL":7}`
  'end: records of shop.revenue': |-
    `{"country":"DE"}` `{"country":"DE","total":7}`
    `{"country":"NO"}` `{"country":"NO","total":25}`
  'end: settings of orders': partitions=1 cleanup.policy=compact
  'end: settings of shop.revenue': partitions=1 cleanup.policy=compact max.message.bytes=8388608 min.compaction.lag.ms=300000 segment.bytes=67108864 segment.ms=600000
0.7/guide/watch-it:
  'end: records of orders': |-
    null `100`
    null `10`
    null `11`
    null `12`
    null `13`
    null `14`
    null `15`
    null `16`
    null `17`
    null `18`
    null `19`
    null `1`
    null `20`
    null `21`
    null `22`
    null `23`
    null `24`
    null `25`
    null `26`
    null `27`
    ... 100 lines, 6cb30bc7b8f90f9f
  'end: settings of orders': partitions=2
0.7/guide/when-something-is-wrong:
  'end: records of invoices': |-
    null `1`
    null `2`
    null `3`
    null `4`
    null `5`
    null `6`
    null `7`
    null `8`
    null `9`
    null `10`
  'end: settings of invoices': partitions=1
  'end: settings of orders': partitions=1
0.7/pipeline/exports:
  'end: records of orders': |-
    null `1`
    null `2`
    null `3`
    null `4`
    null `5`
  'end: records of recent': |-
    null `3`
    null `4`
    null `5`
  'end: records of users': |-
    null `1`
    null `2`
    null `3`
  'end: settings of orders': partitions=1
  'end: settings of recent': partitions=1
  'end: settings of users': partitions=1
  step export: |-
    ok
    1
    2
  step import a group that has read records with new offsets: |-
    ok
    3
    4
  step import every file: ok
  step import the group: |-
    ok
    3
0.7/pipeline/jdbc:
  'end: records of people': |-
    null `{"email":"ann","n":1}`
    null `{"email":"Ann","n":2}`
    null `{"email":"bob","n":10}`
  'end: settings of people': partitions=1
  step collation: |-
    ok
    ann 2
    bob 10
  step only the missing server stops a source with parameters: ok
0.7/pipeline/rest-decimals:
  'end: records of binary': |-
    null "\x00\x00\x00\x00\x01\x04\x04\xe2"
    null "\x00\x00\x00\x00\x01\x04\x00\xc8"
  'end: records of printable': |-
    null "\x00\x00\x00\x00\x01\x04$7"
    null "\x00\x00\x00\x00\x01\x04(1"
    null "\x00\x00\x00\x00\x01\x040)"
    null "\x00\x00\x00\x00\x01\x047)"
  'end: schema 1 of binary-value': '{"type":"record","name":"P","fields":[{"name":"a","type":{"type":"bytes","logicalType":"decimal","precision":9,"scale":2}}]}'
  'end: schema 1 of printable-value': '{"type":"record","name":"P","fields":[{"name":"a","type":{"type":"bytes","logicalType":"decimal","precision":9,"scale":2}}]}'
  'end: settings of binary': partitions=1
  'end: settings of printable': partitions=1
  step binary: ok
  step printable: ok
0.7/pipeline/retention:
  'end: settings of errors': partitions=1 cleanup.policy=delete retention.ms=3600000
  'end: settings of plain': partitions=1
  'end: settings of raw': partitions=1 retention.ms=3600000
  step a result is kept for a week, or the statement says otherwise: ok
  step defaults: |-
    ok
    cleanup.policy=delete
    retention.ms=604800000
    retention.bytes=-1
    delete.retention.ms=86400000
    max.message.bytes=1048588
    message.timestamp.type=CreateTime
    compression.type=producer
    flush.before.ack=true
0.7/pipeline/sql-formats:
  'end: records of AS_AVRO': |-
    "\x00\x00\x00\x01" in 0 "\x00\x00\x00\x00\x02\x02\x01\x02\x04\x02\x00\x00\x00\x00\x00\x00\xe0?\x02\x04\x04\xe2\x02\néén\x02\x04ab\x02\xe8\xba\x02\x02\x80\x93\xd7P\x02\xf6\xd4\xdc\xc0\xaae\x02\x04\x02\x02\x02\x04\x00\x02\x02\x02\x02x\x02\x02\x00\x02\x02\x02"
    "\x00\x00\x00\x02" in 2 "\x00\x00\x00\x00\x02\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00"
  'end: records of AS_JSON': |-
    "\x00\x00\x00\x01" in 0 `{"B":true,"N":2,"F":0.5,"PRICE":12.50,"TEXT":"één","RAW":"YWI=","D":20148,"T":84600000,"TS":1740871800123,"LIST":[1,2],"PAIRS":{"x":1},"PART":{"A":1}}`
    "\x00\x00\x00\x02" in 2 `{"B":null,"N":null,"F":null,"PRICE":null,"TEXT":null,"RAW":null,"D":null,"T":null,"TS":null,"LIST":null,"PAIRS":null,"PART":null}`
  'end: records of AS_JSON_SR': |-
    "\x00\x00\x00\x01" in 0 "\x00\x00\x00\x00\x01{\"B\":true,\"N\":2,\"F\":0.5,\"PRICE\":12.50,\"TEXT\":\"één\",\"RAW\":\"YWI=\",\"D\":20148,\"T\":84600000,\"TS\":1740871800123,\"LIST\":[1,2],\"PAIRS\":{\"x\":1},\"PART\":{\"A\":1}}"
    "\x00\x00\x00\x02" in 2 "\x00\x00\x00\x00\x01{\"B\":null,\"N\":null,\"F\":null,\"PRICE\":null,\"TEXT\":null,\"RAW\":null,\"D\":null,\"T\":null,\"TS\":null,\"LIST\":null,\"PAIRS\":null,\"PART\":null}"
  'end: records of AS_PROTOBUF': |-
    "\x00\x00\x00\x01" in 0 "\x00\x00\x00\x00\x03\x00\b\x01\x10\x02\x19\x00\x00\x00\x00\x00\x00\xe0?\"\b\n\x02\x04\xe2\x10\x04\x18\x02*\x05één2\x02ab:\a\b\xe9\x0f\x10\x03\x18\x01B\x04\b\x17\x10\x1eJ\v\b\xf8\xb0\x8e\xbe\x06\x10\xc0\xa9\xd3:R\x02\x01\x02Z\x05\n\x01x\x10\x01b\x02\b\x01"
    "\x00\x00\x00\x02" in 2 "\x00\x00\x00\x00\x03\x00"
  'end: records of SUMS': |-
    "\x00\x00\x00\x01" in 0 `1,12.50`
    "\x00\x00\x00\x02" in 2 `1,0.00`
  'end: records of s': |-
    "\x00\x00\x00\x01" in 0 `{"B":true,"N":2,"F":0.5,"PRICE":12.50,"TEXT":"één","RAW":"YWI=","D":20148,"T":84600000,"TS":1740871800123,"LIST":[1,2],"PAIRS":{"x":1},"PART":{"A":1}}`
    "\x00\x00\x00\x02" in 2 `{"B":null,"N":null,"F":null,"PRICE":null,"TEXT":null,"RAW":null,"D":null,"T":null,"TS":null,"LIST":null,"PAIRS":null,"PART":null}`
  'end: schema 1 of AS_AVRO-value': '{"type":"record","name":"KsqlDataSourceSchema","namespace":"io.confluent.ksql.avro_schemas","fields":[{"name":"B","type":["null","boolean"],"default":null},{"name":"N","type":["null","long"],"default":null},{"name":"F","type":["null","double"],"default":null},{"name":"PRICE","type":["null",{"type":"bytes","scale":2,"precision":9,"connect.version":1,"connect.parameters":{"connect.decimal.precision":"9","scale":"2"},"connect.name":"org.apache.kafka.connect.data.Decimal","logicalType":"decimal"}],"default":null},{"name":"TEXT","type":["null","string"],"default":null},{"name":"RAW","type":["null","bytes"],"default":null},{"name":"D","type":["null",{"type":"int","connect.version":1,"connect.name":"org.apache.kafka.connect.data.Date","logicalType":"date"}],"default":null},{"name":"T","type":["null",{"type":"int","connect.version":1,"connect.name":"org.apache.kafka.connect.data.Time","logicalType":"time-millis"}],"default":null},{"name":"TS","type":["null",{"type":"long","connect.version":1,"connect.name":"org.apache.kafka.connect.data.Timestamp","logicalType":"timestamp-millis"}],"default":null},{"name":"LIST","type":["null",{"type":"array","items":["null","int"]}],"default":null},{"name":"PAIRS","type":["null",{"type":"array","items":{"type":"record","name":"MapEntry","namespace":"io.confluent.connect.avro","fields":[{"name":"key","type":["null","string"],"default":null},{"name":"value","type":["null","int"],"default":null}]}}],"default":null},{"name":"PART","type":["null",{"type":"record","name":"KsqlDataSourceSchema_PART","fields":[{"name":"A","type":["null","int"],"default":null}],"connect.name":"io.confluent.ksql.avro_schemas.KsqlDataSourceSchema_PART"}],"default":null}],"connect.name":"io.confluent.ksql.avro_schemas.KsqlDataSourceSchema"}'
  'end: schema 1 of AS_JSON_SR-value': '{"type":"object","properties":{"B":{"oneOf":[{"type":"null"},{"type":"boolean"}],"connect.index":0},"N":{"oneOf":[{"type":"null"},{"type":"integer","connect.type":"int64"}],"connect.index":1},"F":{"oneOf":[{"type":"null"},{"type":"number","connect.type":"float64"}],"connect.index":2},"PRICE":{"oneOf":[{"type":"null"},{"type":"number","connect.type":"bytes","title":"org.apache.kafka.connect.data.Decimal","connect.version":1,"connect.parameters":{"connect.decimal.precision":"9","scale":"2"}}],"connect.index":3},"TEXT":{"oneOf":[{"type":"null"},{"type":"string"}],"connect.index":4},"RAW":{"oneOf":[{"type":"null"},{"type":"string","connect.type":"bytes"}],"connect.index":5},"D":{"oneOf":[{"type":"null"},{"type":"integer","connect.type":"int32","title":"org.apache.kafka.connect.data.Date","connect.version":1}],"connect.index":6},"T":{"oneOf":[{"type":"null"},{"type":"integer","connect.type":"int32","title":"org.apache.kafka.connect.data.Time","connect.version":1}],"connect.index":7},"TS":{"oneOf":[{"type":"null"},{"type":"integer","connect.type":"int64","title":"org.apache.kafka.connect.data.Timestamp","connect.version":1}],"connect.index":8},"LIST":{"oneOf":[{"type":"null"},{"type":"array","items":{"oneOf":[{"type":"null"},{"type":"integer","connect.type":"int32"}]}}],"connect.index":9},"PAIRS":{"oneOf":[{"type":"null"},{"type":"object","connect.type":"map","additionalProperties":{"oneOf":[{"type":"null"},{"type":"integer","connect.type":"int32"}]}}],"connect.index":10},"PART":{"oneOf":[{"type":"null"},{"type":"object","properties":{"A":{"oneOf":[{"type":"null"},{"type":"integer","connect.type":"int32"}],"connect.index":0}}}],"connect.index":11}}}'
  'end: schema 1 of AS_PROTOBUF-value': |
    syntax = "proto3";

    import "confluent/meta.proto";
    import "confluent/type/decimal.proto";
    import "google/protobuf/timestamp.proto";
    import "google/type/date.proto";
    import "google/type/timeofday.proto";

    message ConnectDefault1 {
      bool B = 1;
      int64 N = 2;
      double F = 3;
      .confluent.type.Decimal PRICE = 4 [(confluent.field_meta) = {
        params: [
          {
            key: "precision",
            value: "9"
          },
          {
            key: "scale",
            value: "2"
          }
        ]
      }];
      string TEXT = 5;
      bytes RAW = 6;
      .google.type.Date D = 7;
      .google.type.TimeOfDay T = 8;
      .google.protobuf.Timestamp TS = 9;
      repeated int32 LIST = 10;
      repeated .ConnectDefault1.ConnectDefault2Entry PAIRS = 11;
      .ConnectDefault1.ConnectDefault3 PART = 12;

      message ConnectDefault2Entry {
        string key = 1;
        int32 value = 2;
      }
      message ConnectDefault3 {
        int32 A = 1;
      }
    }
  'end: settings of AS_AVRO': partitions=3 cleanup.policy=delete
  'end: settings of AS_JSON': partitions=3 cleanup.policy=delete
  'end: settings of AS_JSON_SR': partitions=3 cleanup.policy=delete
  'end: settings of AS_PROTOBUF': partitions=3 cleanup.policy=delete
  'end: settings of SUMS': partitions=3 cleanup.policy=compact
  'end: settings of s': partitions=3 cleanup.policy=delete
  step input: ok
  step streams: ok
  step table: ok
0.7/pipeline/sql-times:
  'end: records of again': null "\x00\x00\x00\x00\x02\x02\x02\x02\xf6\xd4\xdc\xc0\xaae"
  'end: records of plain': null `{"id":1,"at":1740871800123.456}`
  'end: records of visits': null `{"id":1,"at":"2025-03-01T23:30:00.123456Z"}`
  'end: schema 1 of again-value': '{"type":"record","name":"KsqlDataSourceSchema","namespace":"io.confluent.ksql.avro_schemas","fields":[{"name":"id","type":["null","int"],"default":null},{"name":"at","type":["null",{"type":"long","logicalType":"timestamp-millis"}],"default":null}]}'
  'end: schema 2 of again-value': '{"type":"record","name":"KsqlDataSourceSchema","namespace":"io.confluent.ksql.avro_schemas","fields":[{"name":"id","type":["null","int"],"default":null},{"name":"at","type":["null",{"type":"long","connect.version":1,"connect.name":"org.apache.kafka.connect.data.Timestamp","logicalType":"timestamp-millis"}],"default":null}],"connect.name":"io.confluent.ksql.avro_schemas.KsqlDataSourceSchema"}'
  'end: settings of again': partitions=1
  'end: settings of plain': partitions=1 cleanup.policy=delete
  'end: settings of visits': partitions=1
  step JSON has whole milliseconds, or the statement names the type for them: ok
  step existing subject: ok
  step input: ok
0.7/pipeline/teams:
  step new team: (refused)
  step secure node: ok
  step team with the rights of 0.5: ok
0.7/script/acl: {}
0.7/script/apply: {}
0.7/script/backup: {}
0.7/script/bench: {}
0.7/script/cluster: {}
0.7/script/cluster_balancer:
  'end: settings of t-balancer': partitions=2
0.7/script/cluster_config: {}
0.7/script/cluster_health:
  'line 21: settings of t-health': partitions=1 min.insync.replicas=2
0.7/script/cluster_info: {}
0.7/script/cluster_recover: {}
0.7/script/cluster_restore: {}
0.7/script/config: {}
0.7/script/connect:
  'end: records of lines': |-
    null `{"line":"één"}`
    null `{"line":"two"}`
    null `{"line":"één"}`
    null `{"line":"two"}`
    null `{"line":"two"}`
  'end: settings of lines': partitions=1
0.7/script/connect_plugins: {}
0.7/script/connect_server: {}
0.7/script/console_serve: {}
0.7/script/debug:
  'line 52: records of d-debug': |-
    null `one`
    null `three`
    null `two`
  'line 52: settings of d-debug': partitions=2
0.7/script/demo: {}
0.7/script/doctor: {}
0.7/script/every_day:
  'line 66: records of orders': |-
    `a` in 4 `1`
    null `1000`
    null `100`
    null `101`
    null `102`
    null `103`
    null `104`
    null `105`
    null `106`
    null `107`
    null `108`
    null `109`
    null `10`
    null `110`
    null `111`
    null `112`
    null `113`
    null `114`
    ... 1001 lines, 0f20f69a1db4e285
  'line 66: settings of orders': partitions=6 retention.ms=3600000
  'line 67: records of copy': |-
    `a` in 4 `1`
    null `1000`
    null `100`
    null `101`
    null `102`
    null `103`
    null `104`
    null `105`
    null `106`
    null `107`
    null `108`
    null `109`
    null `10`
    null `110`
    null `111`
    null `112`
    null `113`
    null `114`
    ... 1001 lines, 0f20f69a1db4e285
  'line 67: settings of copy': (varies)
0.7/script/explain:
  'line 36: records of t-why': |-
    null `a`
    null `b`
    null `c`
  'line 36: settings of t-why': partitions=1
0.7/script/generate: {}
0.7/script/group_history:
  'end: records of g-history': |-
    null `a`
    null `b`
    null `c`
    null `d`
  'end: settings of g-history': partitions=2
0.7/script/group_list:
  'line 88: records of g-list': null `last`
  'line 88: settings of g-list': partitions=2
0.7/script/group_seek:
  'line 121: records of g-seek': |-
    null `0`
    null `0`
    null `1`
    null `1`
    null `2`
    null `2`
    null `3`
    null `3`
    null `4`
    null `4`
    null `5`
    null `5`
    null `6`
    null `6`
    null `7`
    null `7`
    null `8`
    null `8`
    null `9`
    null `9`
  'line 121: settings of g-seek': partitions=3
0.7/script/grow: {}
0.7/script/kafka_tools: {}
0.7/script/local: {}
0.7/script/login: {}
0.7/script/man: {}
0.7/script/mirror:
  'end: records of orders': |-
    null `a`
    null `a`
    null `b`
    null `b`
    null `c`
    null `c`
  'end: settings of clicks': (varies)
  'end: settings of orders': (varies)
0.7/script/node: {}
0.7/script/node_balancer: {}
0.7/script/node_drain:
  'line 26: settings of t-drain': partitions=2
0.7/script/node_list: {}
0.7/script/node_loglevel: {}
0.7/script/partition:
  'line 36: settings of t-part': partitions=3
0.7/script/produce_consume:
  'line 16: records of orders': |-
    null `rec-1`
    null `rec-2`
    null `rec-3`
  'line 16: settings of orders': partitions=2
0.7/script/profile: {}
0.7/script/queue:
  'line 32: records of q-plain': |-
    null `$(good)` trace-id=`$(evil); "x"`
    null `failing` trace-id=`$(evil); "x"`
    null `invalid` trace-id=`$(evil); "x"`
  'line 32: settings of dlq.q-jobs': partitions=1 cleanup.policy=delete errors.deadletterqueue.group.enable=true max.message.bytes=67108864 retention.bytes=-1 retention.ms=-1 segment.bytes=67108864
  'line 32: settings of dlq.q-plain': partitions=1 cleanup.policy=delete errors.deadletterqueue.group.enable=true max.message.bytes=67108864 retention.bytes=-1 retention.ms=-1 segment.bytes=67108864
  'line 32: settings of q-jobs': partitions=1 cleanup.policy=delete klamm.queue.enable=true retention.bytes=-1 retention.ms=-1 segment.bytes=67108864
  'line 32: settings of q-jobs.later': partitions=1 cleanup.policy=delete klamm.delay.target=q-jobs message.timestamp.type=LogAppendTime retention.bytes=-1 retention.ms=-1 segment.bytes=67108864
  'line 32: settings of q-plain': partitions=1 cleanup.policy=delete klamm.queue.enable=true retention.bytes=-1 retention.ms=-1 segment.bytes=67108864
  'line 32: settings of q-plain.later': partitions=1 cleanup.policy=delete klamm.delay.target=q-plain message.timestamp.type=LogAppendTime retention.bytes=-1 retention.ms=-1 segment.bytes=67108864
  'line 66: records of q-jobs': |-
    `ada` in 0 `$(good)`
    `ada` in 0 `failing`
    `ada` in 0 `invalid`
    `ada` in 0 `failing`
    `ada` in 0 `invalid`
  'line 66: settings of dlq.q-jobs': partitions=1 cleanup.policy=delete errors.deadletterqueue.group.enable=true max.message.bytes=67108864 retention.bytes=-1 retention.ms=-1 segment.bytes=67108864
  'line 66: settings of q-jobs': partitions=2 cleanup.policy=delete klamm.queue.enable=true retention.bytes=-1 retention.ms=-1 segment.bytes=67108864
  'line 66: settings of q-jobs.later': partitions=2 cleanup.policy=delete klamm.delay.target=q-jobs message.timestamp.type=LogAppendTime retention.bytes=-1 retention.ms=-1 segment.bytes=67108864
  'line 71: settings of dlq.q-jobs': partitions=1 cleanup.policy=delete errors.deadletterqueue.group.enable=true max.message.bytes=67108864 retention.bytes=-1 retention.ms=-1 segment.bytes=67108864
  'line 71: settings of q-jobs': partitions=1 cleanup.policy=delete klamm.queue.enable=true retention.bytes=-1 retention.ms=-1 segment.bytes=67108864
  'line 71: settings of q-jobs.later': partitions=1 cleanup.policy=delete klamm.delay.target=q-jobs message.timestamp.type=LogAppendTime retention.bytes=-1 retention.ms=-1 segment.bytes=67108864
0.7/script/quota: {}
0.7/script/records_avro_json:
  'end: records of prices': null "\x00\x00\x00\x00\x01\x04$7"
  'end: schema 1 of prices-value': '{"type":"record","name":"P","fields":[{"name":"a","type":{"type":"bytes","logicalType":"decimal","precision":9,"scale":2}}]}'
  'end: settings of prices': partitions=1
0.7/script/records_consume:
  'line 65: records of rc-orders': |-
    `k1` in 1 `{"a": 1}` source=`shop`
    `k2` in 1 `2` source=`shop`
    null `one`
    null `three`
    null `two`
  'line 65: settings of rc-orders': partitions=2
0.7/script/records_csv:
  'end: records of csv-arrays': |-
    `k` `v`
    null `{"id":1}`
    null `{"id":2,"value":3}`
    null `{"key":"k","value":"v"}`
  'end: records of csv-copy': |-
    `1` `{"id":1,"name":"Lee, Ann","zip":"01067","price":12.50}`
    `2` `{"id":2,"name":"=Bob\nRay","zip":"10115","price":3}`
  'end: records of csv-orders': |-
    `1` `{"id":1,"name":"Lee, Ann","zip":"01067","price":12.50}`
    `2` `{"id":2,"name":"=Bob\nRay","zip":"10115","price":3}`
  'end: settings of csv-arrays': partitions=1
  'end: settings of csv-copy': partitions=1
  'end: settings of csv-orders': partitions=1
0.7/script/records_csv_schema:
  'end: records of sites-avro': |-
    null "\x00\x00\x00\x00\x01\n10115\x0e"
    null "\x00\x00\x00\x00\x01\n20095\x04"
    null "\x00\x00\x00\x00\x01\n10115\x0e"
  'end: records of sites-json': |-
    null "\x00\x00\x00\x00\x03{\"zip\":\"10115\",\"floors\":7}"
    null "\x00\x00\x00\x00\x03{\"zip\":\"20095\",\"floors\":2}"
  'end: records of sites-proto': |-
    null "\x00\x00\x00\x00\x02\x00\n\x0510115\x10\a"
    null "\x00\x00\x00\x00\x02\x00\n\x0520095\x10\x02"
  'end: schema 1 of sites-avro-value': '{"type":"record","name":"Site","fields":[{"name":"zip","type":"string"},{"name":"floors","type":"int"}]}'
  'end: schema 1 of sites-json-value': '{"$schema":"http://json-schema.org/draft-07/schema#","type":"object","properties":{"zip":{"type":"string"},"floors":{"type":"integer"}}}'
  'end: schema 1 of sites-proto-value': |
    syntax = "proto3";

    message Site {
      string zip = 1;
      int32 floors = 2;
    }
  'end: settings of sites-avro': partitions=1
  'end: settings of sites-json': partitions=1
  'end: settings of sites-proto': partitions=1
0.7/script/records_jsonlines:
  'end: records of rj-orders': |-
    null `{"id":1}`
    null `{"id":2`
    null `{"id":3}`
    null `{"id":1}`
    null ``
    null `{"id":2`
    null `{"id":3}`
  'end: settings of rj-orders': partitions=1
0.7/script/records_produce:
  'line 43: records of rp-copy': |-
    "\xff" in 0 "\x80\x81"
    "\xff" in 1 "\x80\x81"
    `k` in 1 `v	1` h=null h=`x`
    `k` in 2 `v	1` h=null h=`x`
  'line 43: records of rp-orders': |-
    "\xff" in 1 "\x80\x81"
    `k` in 1 `v	1` h=null h=`x`
    null `a`
    null `b`
    null `c`
    null `d`
    null `ok`
  'line 43: settings of rp-copy': partitions=3
  'line 43: settings of rp-orders': partitions=3
0.7/script/rest_serve: {}
0.7/script/schema:
  'end: records of copy': |-
    "\x00\x00\x00\x00\x06\x0442" "\x00\x00\x00\x00\x01\x82\x80\x80\x80\x80\x80\x80 "
    "\x00\x00\x00\x00\x06\x0442" "\x00\x00\x00\x00\x01\x80\x80\x80\x80\x80\x80\x80 "
  'end: records of orders': |-
    "\x00\x00\x00\x00\x06\x0442" "\x00\x00\x00\x00\x01\x82\x80\x80\x80\x80\x80\x80 "
    "\x00\x00\x00\x00\x06\x0442" "\x00\x00\x00\x00\x01\x80\x80\x80\x80\x80\x80\x80 "
  'end: records of payments': null "\x00\x00\x00\x00\x03\x02\x02\n\x02\b\x05"
  'end: records of users': |-
    "\x00\x00\x01\x8c\x00\x00\x00\x01" "\x0e" __value_schema_id="\x00\x00\x00\x00\x01"
    null "\x00\x00\x00\x00\x05{\"home\":{\"city\":\"Oslo\"}}"
    null `plain`
  'end: schema 1 of address.json': '{"type":"object","properties":{"city":{"type":"string"}}}'
  'end: schema 1 of common/money.proto': |
    syntax = "proto3";

    message Money {
      int64 cents = 1;
    }
  'end: schema 1 of orders-key': '"string"'
  'end: schema 1 of orders-value': '{"type":"record","name":"Order","fields":[{"name":"id","type":"long"}]}'
  'end: schema 1 of payments-value': |
    syntax = "proto3";

    import "common/money.proto";
    import "google/protobuf/timestamp.proto";

    message Refund {
      .google.protobuf.Timestamp at = 1;
    }
    message Payment {
      .Money amount = 1;
    }
  'end: schema 1 of users-value': '{"type":"object","properties":{"home":{"$ref":"address.json#"}}}'
  'end: settings of copy': partitions=1
  'end: settings of orders': partitions=1
  'end: settings of payments': partitions=1
  'end: settings of table': partitions=1 cleanup.policy=compact
  'end: settings of users': partitions=1
0.7/script/secure: {}
0.7/script/share:
  'line 66: records of work': |-
    null `1`
    null `2`
    null `3`
    null `4`
    null `5`
  'line 66: settings of work': partitions=2
0.7/script/sql:
  'line 57: records of sqlorders': |-
    null `{"id": 1, "region": "eu"}`
    null `{"id": 2, "region": "us"}`
    null `{"id": 3, "region": "eu"}`
  'line 57: settings of SQLEU': partitions=2 cleanup.policy=delete
  'line 57: settings of sqlorders': partitions=2
  'line 58: records of sqlorders': |-
    null `{"id": 1, "region": "eu"}`
    null `{"id": 2, "region": "us"}`
    null `{"id": 3, "region": "eu"}`
  'line 58: settings of sqlorders': partitions=2
0.7/script/sql_serve:
  'end: records of sqlservedoubled': null `{"TWICE":42}`
  'end: records of sqlservenumbers': null `{"N":21}`
  'end: settings of sqlservedoubled': partitions=1 cleanup.policy=delete
  'end: settings of sqlservenumbers': partitions=1 cleanup.policy=delete
0.7/script/streams:
  'end: records of shop-input': |-
    null `a`
    null `b`
  'end: settings of shop-eu-counts-changelog': partitions=1
  'end: settings of shop-input': partitions=2
0.7/script/team: {}
0.7/script/topic_complete:
  'line 35: settings of t-complete-a': partitions=1
  'line 35: settings of t-complete-b': partitions=1
0.7/script/topic_config:
  'line 42: settings of t-config': partitions=2 cleanup.policy=compact retention.ms=7200000
0.7/script/topic_count:
  'line 39: records of tc-compacted': |-
    `a` `v3`
    `b` `v2`
  'line 39: records of tc-orders': |-
    `a` in 0 `v1`
    `a` in 0 `v3`
    `b` in 0 `v2`
    `c` in 1 `v1`
    `c` in 1 `v2`
    `c` in 1 `v3`
  'line 39: settings of tc-compacted': partitions=1 cleanup.policy=compact
  'line 39: settings of tc-none': partitions=2
  'line 39: settings of tc-orders': partitions=2
0.7/script/topic_create:
  'line 30: settings of t-create': partitions=3 retention.ms=3600000
  'line 30: settings of t-create-mirror': partitions=1 klamm.mirror.name=west
  'line 30: settings of t-create-unmirrored': partitions=1
  'line 55: settings of t-create': partitions=3 retention.ms=3600000
  'line 55: settings of t-create-2': partitions=1
  'line 55: settings of t-create-4': partitions=5 retention.ms=3600000
  'line 56: settings of t-create': partitions=3 retention.ms=3600000
0.7/script/topic_describe:
  'line 31: records of t-describe': |-
    null `four`
    null `one`
    null `three`
    null `two`
  'line 31: settings of t-describe': partitions=2 retention.ms=3600000
  'line 39: settings of t-describe-0': partitions=2 retention.ms=3600000
0.7/script/topic_export_import:
  'line 59: records of te-binary': |-
    `a` in 0 `1` h=`x`
    `a` in 0 `1` h=`x`
    `b` in 0 `2`
    `b` in 0 `2`
    `c` in 0 `3`
    `c` in 1 `3`
    `d` in 1 `4`
    `d` in 1 `4`
  'line 59: records of te-copy': |-
    `a` in 0 `1` h=`x`
    `b` in 0 `2`
    `c` in 1 `3`
    `d` in 1 `4`
  'line 59: records of te-orders': |-
    `a` in 0 `1` h=`x`
    `b` in 0 `2`
    `c` in 1 `3`
    `d` in 1 `4`
  'line 59: settings of te-binary': partitions=2
  'line 59: settings of te-copy': partitions=2 retention.ms=-1
  'line 59: settings of te-orders': partitions=2
  'line 59: settings of te-small': partitions=1
0.7/script/topic_grep:
  'line 48: records of tg-orders': |-
    `a` in 0 `{"n":1,"of":"apple"}` source=`shop`
    `b` in 0 `{"n": 2, "of": "plum"}` source=`shop`
    `c` in 0 `{"n": 3, "of": "plum"}` source=`shop`
    `d` in 1 `no json` source=`web`
    `x` in 1 `nor this` source=`web`
  'line 48: settings of tg-orders': partitions=2
0.7/script/topic_list:
  'line 32: records of t-list-a': |-
    null `one`
    null `two`
  'line 32: settings of t-list-a': partitions=3 retention.ms=86400000
  'line 32: settings of t-list-b': partitions=3 retention.ms=86400000
  'line 32: settings of t-list-c': partitions=1 cleanup.policy=compact
0.7/script/topic_pending:
  'end: records of t-pending': '`near` in 0 `resize`'
  'end: settings of t-pending': partitions=2
  'line 56: records of t-pending': '`near` in 0 `resize`'
  'line 56: settings of t-pending': partitions=2
  'line 56: settings of t-pending-copy': partitions=3
  'line 57: records of t-pending': '`near` in 0 `resize`'
  'line 57: settings of t-pending': partitions=2
  'line 57: settings of t-pending-copy.later': partitions=3 cleanup.policy=delete klamm.delay.max.ms=86400000 klamm.delay.target=t-pending-copy message.timestamp.type=LogAppendTime retention.bytes=-1 retention.ms=-1
  'line 60: records of t-pending': '`near` in 0 `resize`'
  'line 60: records of t-pending.later': |-
    `distant` in 0 `resize` x-delay=`18000000`
    `near` in 0 `resize` x-delay=`10`
  'line 60: settings of t-pending': partitions=2
  'line 60: settings of t-pending.later': partitions=2 cleanup.policy=delete klamm.delay.max.ms=86400000 klamm.delay.target=t-pending message.timestamp.type=LogAppendTime retention.bytes=-1 retention.ms=-1
0.7/script/topic_replay:
  'line 43: records of tr-again': |-
    `a` in 0 `1` source=`shop`
    `b` in 0 `2` source=`shop`
    `c` in 0 `3` source=`shop`
    `d` in 1 `12`
    `e` in 1 `5`
  'line 43: records of tr-few': '`e` `5`'
  'line 43: records of tr-orders': |-
    `a` in 0 `1` source=`shop`
    `b` in 0 `2` source=`shop`
    `b` in 0 `2` source=`shop`
    `c` in 0 `3` source=`shop`
    `d` in 1 `12`
    `d` in 1 `12`
    `e` in 1 `5`
  'line 43: settings of tr-again': partitions=2
  'line 43: settings of tr-few': partitions=1
  'line 43: settings of tr-orders': partitions=2
0.7/script/topic_restore:
  'line 6: records of t-restore': |-
    null `one`
    null `two`
  'line 6: settings of t-restore': partitions=2 retention.ms=3600000
  'line 30: records of t-restore': |-
    null `one`
    null `two`
  'line 30: settings of t-restore': partitions=2 retention.ms=3600000
  'line 41: settings of t-restore': partitions=1
  'line 44: records of t-restored': |-
    null `one`
    null `two`
  'line 44: settings of t-restored': partitions=2 retention.ms=3600000
0.7/script/topic_sample:
  'line 24: records of ts-orders': |-
    null `v0`
    null `v0`
    null `v1`
    null `v1`
    null `v2`
    null `v2`
    null `v3`
    null `v3`
    null `v4`
    null `v4`
    null `v5`
    null `v5`
    null `v6`
    null `v6`
    null `v7`
    null `v7`
    null `v8`
    null `v8`
    null `v9`
    null `v9`
  'line 24: settings of ts-orders': partitions=2
0.7/script/topic_trim:
  'line 30: settings of t-trim': partitions=2 cleanup.policy=compact
0.7/script/topic_wait:
  'line 7: settings of tw-a': partitions=3
  'line 7: settings of tw-b': partitions=2
0.7/script/txn:
  'line 56: records of t-txn': (varies)
  'line 56: settings of t-txn': partitions=1
0.7/script/user: {}
0.7/sql-standard/examples:
  line 1: ok
  line 4: |-
    ok
    round STRING, text STRING, text STRING, text STRING, text STRING, ?column? INTEGER, ?column? INTEGER
    ["33.3" "0.33333333333333333333" "0.66666666666666666667" "1000" "3.000" 3 -1]
  line 5: |-
    ok
    text STRING, text STRING, text STRING, text STRING
    ["17636684160.42857143" "0.000001428571428571428571" "14285714285714285714" "0.0015"]
  line 6: |-
    ok
    int4 INTEGER, int4 INTEGER, int4 INTEGER, int4 INTEGER, int4 INTEGER, round DECIMAL(2, 0), round DOUBLE, round DECIMAL(11, 0)
    [3 4 -3 2 4 -3 2.0 1300]
  line 7: |-
    ok
    sum STRING, avg NUMERIC
    ["18446744073709551609" 6148914691236517203]
  line 8: |-
    ok
    text STRING, text STRING, text STRING, text STRING, text STRING
    ["1e+15" "100000000000000" "0.0001" "1e-05" "Infinity"]
  line 9: |-
    ok
    ?column? DOUBLE, ?column? DOUBLE, ?column? DOUBLE, floor DOUBLE, ?column? INTEGER, ?column? INTEGER, int4 INTEGER, bool BOOLEAN, bool BOOLEAN
    [64.0 4.0 18.0 3.0 6 null 12 true false]
  line 10: (refused)
  line 11: (refused)
  line 12: (refused)
  line 13: (refused)
  line 14: (refused)
  line 15: (refused)
  line 16: (refused)
  line 17: (refused)
  line 18: (refused)
  line 19: (refused)
  line 20: (refused)
  line 23: |-
    ok
    ?column? BOOLEAN, ?column? BOOLEAN, ?column? BOOLEAN, ?column? BOOLEAN, ?column? BOOLEAN, ?column? STRING, concat STRING, ?column? BOOLEAN
    [null null null null null null "a" null]
  line 24: |-
    ok
    ?column? BOOLEAN, ?column? BOOLEAN, ?column? BOOLEAN, ?column? BOOLEAN, ?column? BOOLEAN
    [false null false null false]
  line 25: |-
    ok
    ?column? BOOLEAN, ?column? BOOLEAN, ?column? BOOLEAN, ?column? BOOLEAN, ?column? DATE
    [true true false true null]
  line 28: (refused)
  line 29: |-
    ok
    x INTEGER, X INTEGER
    [2 1]
  line 30: |-
    ok
    UP INTEGER, down INTEGER
    [1 2]
  line 31: |-
    ok
    UP INTEGER
    [1]
  line 32: (refused)
  line 33: (refused)
  line 34: (refused)
  line 35: (refused)
  line 38: |-
    ok
    ?column? TIMESTAMP, ?column? TIMESTAMP, ?column? TIMESTAMP
    ["1998-09-02T00:00:00.000" "2024-02-29T00:00:00.000" "2025-02-28T00:00:00.000"]
  line 39: |-
    ok
    interval INTERVAL, interval INTERVAL, interval INTERVAL, interval INTERVAL, interval INTERVAL
    ["1 year 6 mons" "1 mon 15 days" "12:00:00" "1 day 02:00:00" "00:01:40"]
  line 40: |-
    ok
    interval INTERVAL, interval INTERVAL, interval INTERVAL, interval INTERVAL, interval INTERVAL
    ["-1 days +02:03:04" "00:01:00" "00:01:02.5" "00:03:04" "01:30:00"]
  line 41: |-
    ok
    interval INTERVAL, ?column? INTERVAL, ?column? BOOLEAN, ?column? INTERVAL
    ["1 year 2 mons 3 days 04:05:06" "4 days 06:51:25.6896" true "00:00:03"]
  line 42: (refused)
  line 43: |-
    ok
    ?column? TIME, ?column? INTERVAL, extract DECIMAL(25, 6)
    ["01:00" "-01:30:00" 3723.500000]
  line 44: |-
    ok
    date DATE, timestamp TIMESTAMP, timestamptz TIMESTAMP, timestamp TIMESTAMP
    ["2024-03-01" "2024-03-01T10:00:00.000" "2024-03-01T10:00:00.000" "1970-01-01T00:00:00.000"]
  line 45: |-
    ok
    date DATE, date DATE, timestamp TIMESTAMP, ?column? BOOLEAN
    ["1999-02-01" "2000-03-01" "2000-03-01T04:05:00.000" true]
  line 46: (refused)
  line 47: (refused)
  line 48: (refused)
  line 49: (refused)
  line 50: |-
    ok
    ?column? BOOLEAN, ?column? BOOLEAN, ?column? INTERVAL, ?column? BOOLEAN
    [true true "00:00:00" true]
  line 51: |-
    ok
    to_timestamp TIMESTAMP, to_date DATE, to_timestamp TIMESTAMP, make_date DATE
    ["2024-12-05T00:00:00.000" "2024-03-05" "1969-12-31T23:59:58.500" "2024-02-29"]
  line 52: (refused)
  line 53: |-
    ok
    to_char STRING, to_char STRING, to_char STRING, to_char STRING, to_char STRING
    ["  .5" " 0.0" " ###" "0." " 1,234.50"]
  line 54: |-
    ok
    g TIMESTAMP
    ["2024-01-31T00:00:00.000"]
    ["2024-02-29T00:00:00.000"]
    ["2024-03-29T00:00:00.000"]
    ["2024-04-29T00:00:00.000"]
  line 55: |-
    ok
    generate_series INTEGER
    [1]
    [5]
    [9]
  line 56: |-
    ok
    generate_series INTEGER
  line 59: |-
    ok
    ?column? BOOLEAN, ?column? BOOLEAN, ?column? BOOLEAN, substring STRING, ?column? STRING
    [true true true "b" "ab3"]
  line 60: |-
    ok
    regexp_replace STRING, regexp_replace STRING, regexp_like BOOLEAN
    ["xd" "<a <b" true]
  line 61: |-
    ok
    bytea BYTES, ?column? BYTES, text STRING, length INTEGER, chr STRING, ?column? STRING
    ["AP8=" "YWJj" "\\x61" 3 "€" "a\tb\\d€'A"]
  line 62: |-
    ok
    text ARRAY<STRING>, array STRING, array ARRAY<DATE>, array ARRAY<INTERVAL>
    [["a","b c",null,"NULL",""] "{t,NULL}" ["2024-01-01"] ["1 day"]]
  line 63: |-
    ok
    jsonb JSON, ?column? JSON, int4 INTEGER
    [{"b": 3, "aa": 2} 5 2]
  line 64: (refused)
  line 65: |-
    ok
    v JSON
    [1]
    ["a"]
    [null]
  line 66: |-
    ok
    jsonb_array_elements_text STRING
    ["1"]
    ["a"]
    [null]
  line 69: |-
    ok
    ?column? BOOLEAN, ?column? BOOLEAN, ?column? BOOLEAN
    [true true true]
    [false false false]
  line 70: |-
    ok
    count BIGINT, count BIGINT
    [3 4]
  line 71: |-
    ok
    a INTEGER, b INTEGER, count BIGINT
    [1 2 1]
    [1 3 1]
    [1 null 2]
    [null null 2]
  line 72: |-
    ok
    column1 INTEGER
    [2]
  line 73: |-
    ok
    exists BOOLEAN, exists BOOLEAN
    [true false]
0.7/sql-test/persistent: {}
0.7/sql/analyze:
  'end: records of s': |-
    null `{"n":1}` at 1
    null `{"n":2}` at 2
    null `{"n":2}` at 3
  'end: settings of s': partitions=1
  line 8: |-
    ok
    QUERY PLAN STRING
    ["PULL query: `n` BIGINT, `count` BIGINT"]
    ["  PROJECT s.n, COUNT() (actual rows=1 loops=1)"]
    ["    AGGREGATE COUNT() by s.n (actual rows=1 loops=1)"]
    ["      JOIN INNER on s.n = s.n (estimated rows: 1) (actual rows=4 loops=1)"]
    ["        PROJECT s.n (actual rows=2 loops=1)"]
    ["          FILTER (s.n > 1) (actual rows=2 loops=1)"]
    ["            READ topic s as JSON (estimated rows: 3) (measured with the step above)"]
    ["        PROJECT s.n (actual rows=3 loops=1)"]
    ["          READ topic s as JSON (estimated rows: 3) (actual rows=3 loops=1)"]
  line 9: |-
    ok
    QUERY PLAN STRING
    ["PULL query: `n` BIGINT"]
    ["  LIMIT 2 (actual rows=2 loops=1)"]
    ["    UNION ALL (actual rows=2 loops=1)"]
    ["      PROJECT s.n (actual rows=2 loops=1)"]
    ["        READ topic s as JSON (actual rows=2 loops=1)"]
    ["      PROJECT s.n (never executed)"]
    ["        READ topic s as JSON (never executed)"]
  line 10: (refused)
  line 11: (refused)
  line 12: (refused)
0.7/sql/asof:
  'end: records of PRICED': |-
    `a` `{"price":1}` at 200
    `a` `{"price":3}` at 300
  'end: records of orders': |-
    `a` `{"id": 1}` at 200
    `a` `{"id": 2}` at 300
    `a` `{"id": 4}` at 600
    `b` `{"id": 3}` at 400
  'end: records of prices': |-
    `a` `{"price": 1}` at 100
    `a` `{"price": 3}` at 300
    `a` null at 500
    `b` `{"price": 9}` at 900
  'end: settings of PRICED': partitions=1 cleanup.policy=delete
  'end: settings of orders': partitions=1
  'end: settings of prices': partitions=1
  'end: settings of returns': partitions=1 cleanup.policy=delete
  'end: settings of stock': partitions=1 cleanup.policy=compact
  line 16: ok
  line 17: ok
  line 18: ok
  line 19: ok
  line 20: ok
  line 30: |-
    ok
    id INTEGER, price INTEGER
    [1 1]
    [2 3]
    [3 null]
    [4 null]
  line 31: |-
    ok
    id INTEGER, price INTEGER
  line 32: |-
    ok
    id INTEGER, price INTEGER
    [3 9]
  line 49: |-
    ok
    id INTEGER, price INTEGER
    [1 1]
    [2 3]
  line 50: |-
    ok
    id INTEGER, price INTEGER
    [1 1]
    [2 3]
  line 51: |-
    ok
    grace INTEGER
    [1]
  line 63: (refused)
  line 64: (refused)
  line 65: (refused)
  line 66: (refused)
  line 67: (refused)
  line 68: (refused)
  line 69: (refused)
  line 70: (refused)
  line 71: (refused)
  line 85: ok
  line 86: ok
  line 87: ok
  line 88: ok
0.7/sql/catalog:
  'end: schema 1 of TOTALS-value': '{"type":"record","name":"KsqlDataSourceSchema","namespace":"io.confluent.ksql.avro_schemas","fields":[{"name":"total","type":["null",{"type":"bytes","scale":2,"precision":23,"connect.version":1,"connect.parameters":{"connect.decimal.precision":"23","scale":"2"},"connect.name":"org.apache.kafka.connect.data.Decimal","logicalType":"decimal"}],"default":null}],"connect.name":"io.confluent.ksql.avro_schemas.KsqlDataSourceSchema"}'
  'end: schema 1 of orders-value': '{"type":"record","name":"KsqlDataSourceSchema","namespace":"io.confluent.ksql.avro_schemas","fields":[{"name":"PRICE","type":["null",{"type":"bytes","scale":2,"precision":4,"connect.version":1,"connect.parameters":{"connect.decimal.precision":"4","scale":"2"},"connect.name":"org.apache.kafka.connect.data.Decimal","logicalType":"decimal"}],"default":null},{"name":"PLACE","type":["null",{"type":"record","name":"KsqlDataSourceSchema_PLACE","fields":[{"name":"CITY","type":["null","string"],"default":null}],"connect.name":"io.confluent.ksql.avro_schemas.KsqlDataSourceSchema_PLACE"}],"default":null}],"connect.name":"io.confluent.ksql.avro_schemas.KsqlDataSourceSchema"}'
  'end: schema 2 of orders-value': '{"type":"record","name":"KsqlDataSourceSchema","namespace":"io.confluent.ksql.avro_schemas","fields":[{"name":"PRICE","type":["null",{"type":"bytes","scale":2,"precision":4,"connect.version":1,"connect.parameters":{"connect.decimal.precision":"4","scale":"2"},"connect.name":"org.apache.kafka.connect.data.Decimal","logicalType":"decimal"}],"default":null},{"name":"PLACE","type":["null",{"type":"record","name":"KsqlDataSourceSchema_PLACE","fields":[{"name":"CITY","type":["null","string"],"default":null}],"connect.name":"io.confluent.ksql.avro_schemas.KsqlDataSourceSchema_PLACE"}],"default":null},{"name":"NOTE","type":["null","string"],"default":null}],"connect.name":"io.confluent.ksql.avro_schemas.KsqlDataSourceSchema"}'
  'end: settings of COPY': partitions=1 cleanup.policy=compact
  'end: settings of users': partitions=1 cleanup.policy=compact
  line 2: ok
  line 3: ok
  line 4: ok
  line 5: (refused)
  line 6: (refused)
  line 7: ok
  line 8: |-
    ok
    id INTEGER, price DECIMAL(4, 2), place STRUCT<`CITY` STRING>
    [1 2.50 {"CITY":"Oslo"}]
    [2 3.00 null]
  line 9: ok
  line 10: ok
  line 11: |-
    ok
    id INTEGER, price DECIMAL(4, 2), note STRING
    [1 2.50 null]
    [5 null "new"]
    [2 3.00 null]
  line 31: ok
  line 32: ok
  line 33: ok
  line 34: (refused)
  line 35: (refused)
  line 46: (refused)
  line 47: ok
  line 48: (refused)
  line 49: (refused)
  line 50: ok
  'line 50: records of orders': |-
    "\x00\x00\x00\x01" in 0 "\x00\x00\x00\x00\x01\x02\x04\x00\xfa\x02\x02\bOslo"
    "\x00\x00\x00\x02" in 1 "\x00\x00\x00\x00\x01\x02\x04\x01,\x00"
    "\x00\x00\x00\x05" in 0 "\x00\x00\x00\x00\x02\x00\x00\x02\x06new"
  'line 50: settings of TOTALS': partitions=2 cleanup.policy=compact
  'line 50: settings of orders': partitions=2 cleanup.policy=delete
  line 51: (refused)
  'line 51: records of orders': |-
    "\x00\x00\x00\x01" in 0 "\x00\x00\x00\x00\x01\x02\x04\x00\xfa\x02\x02\bOslo"
    "\x00\x00\x00\x02" in 1 "\x00\x00\x00\x00\x01\x02\x04\x01,\x00"
    "\x00\x00\x00\x05" in 0 "\x00\x00\x00\x00\x02\x00\x00\x02\x06new"
  'line 51: settings of orders': partitions=2 cleanup.policy=delete
  line 52: ok
  line 53: ok
  'line 53: records of orders': |-
    "\x00\x00\x00\x01" in 0 "\x00\x00\x00\x00\x01\x02\x04\x00\xfa\x02\x02\bOslo"
    "\x00\x00\x00\x02" in 1 "\x00\x00\x00\x00\x01\x02\x04\x01,\x00"
    "\x00\x00\x00\x05" in 0 "\x00\x00\x00\x00\x02\x00\x00\x02\x06new"
  'line 53: settings of orders': partitions=2 cleanup.policy=delete
  line 54: ok
  line 55: (refused)
  line 71: ok
  line 72: ok
  line 73: |-
    ok
    n is -3 INTEGER, text STRING
    [-3 "1 FROM secrets"]
  line 74: (refused)
  line 75: (refused)
  line 86: ok
  line 87: ok
  line 88: (refused)
0.7/sql/changeevents:
  'end: records of grown': '`{"id":1}` `{"schema":{"type":"struct","fields":[{"field":"after","type":"struct","optional":true,"fields":[{"field":"id","type":"int32","optional":true}]},{"field":"op","type":"string","optional":tru... 3 lines, b1cfb3611f76be00'
  'end: records of mysql': |-
    `{"id":1}` `{"after":{"id":1,"body":"a"},"source":{"file":"bin.999999","pos":90},"op":"c"}` at 3
    `{"id":2}` `{"after":{"id":2,"body":"__debezium_unavailable_value"},"source":{"file":"bin.1000000","pos":4},"op":"u"}` at 1
    `{"serverName":"shop"}` `{"ts_ms":4}` at 4
    null `{"source":{"file":"bin.999999","pos":500},"op":"t"}` at 2
  'end: records of plain': |-
    `{"id":1}` `{"after":{"amount":"BBo=","id":1,"ratio":{"scale":3,"value":"/w=="},"placed":1772355600000001,"paidAt":"2026-03-01T10:00:00.000002+01:00","due":20513,"slot":3600000003,"took":90000000000,"doc":"{\"b\":1,\"a\":2}"},"op":"r"}` at 1
    `{"id":2}` `{"after":{"id":2,"amount":"1.25","placed":1772355600000},"op":"r"}` at 2
  'end: records of typed': '`{"id":1}` `{"schema":{"type":"struct","fields":[{"field":"after","type":"struct","optional":true,"fields":[{"field":"amount","type":"bytes","optional":true,"name":"org.apache.kafka.connect.data.Decim... 1 lines, 95cef3e96745baa2'
  'end: settings of grown': partitions=1
  'end: settings of mysql': partitions=1
  'end: settings of plain': partitions=1
  'end: settings of typed': partitions=1
  line 12: ok
  line 13: ok
  line 14: |-
    ok
    amount DECIMAL(9, 2), id INTEGER, ratio NUMERIC, placed TIMESTAMP, paidAt TIMESTAMP, due DATE, slot TIME, took INTERVAL, doc JSON
    [10.50 1 -0.001 "2026-03-01T09:00:00.000001" "2026-03-01T09:00:00.000002" "2026-03-01" "01:00:00.000003" "1 day 01:00:00" {"a": 2, "b": 1}]
  line 15: ok
  line 16: |-
    ok
    id BIGINT, amount STRING, placed BIGINT, ratio NUMERIC, paidAt TIMESTAMP, due BIGINT, slot BIGINT, took BIGINT, doc STRING
    [1 "BBo=" 1772355600000001 -0.001 "2026-03-01T09:00:00.000002" 20513 3600000003 90000000000 "{\"b\":1,\"a\":2}"]
  line 17: ok
  line 18: (refused)
  line 19: ok
  line 20: |-
    ok
    id INTEGER, amount DECIMAL(9, 2), placed TIMESTAMP
    [1 10.50 "2026-03-01T09:00:00.000001"]
    [2 1.25 "2026-03-01T09:00:00.000"]
  line 43: ok
  line 44: |-
    ok
    after STRUCT<`AMOUNT` DECIMAL(9, 2), `PLACED` TIMESTAMP>, op STRING
    [{"AMOUNT":10.50,"PLACED":"2026-03-01T09:00:00.000001"} "c"]
  line 45: ok
  line 46: |-
    ok
    payload STRUCT<`AFTER` STRUCT<`AMOUNT` STRING, `PLACED` TIMESTAMP, `SLOT` BIGINT>>
    [{"AFTER":{"AMOUNT":"BBo=","PLACED":"2026-03-01T09:00:00.000001","SLOT":3600000003}}]
  line 56: (refused)
  line 57: (refused)
  line 58: (refused)
  line 59: (refused)
  line 60: (refused)
  line 61: (refused)
  line 62: (refused)
  line 78: ok
  line 87: ok
  line 88: |-
    ok
    count BIGINT
    [2]
  line 89: (refused)
  line 102: |-
    ok
    id INTEGER, tier INTEGER
    [1 5]
    [2 null]
  line 117: ok
  line 118: |-
    ok
    id INTEGER
    [2]
  line 119: (refused)
0.7/sql/differences:
  'end: records of PAIRS': |-
    `{"customer":1,"region":"north"}` `{"count":1}`
    `{"customer":1,"region":"south"}` `{"count":1}`
    `{"customer":3,"region":"north"}` `{"count":1}`
  'end: records of T2': '`1` `{"count":3}`'
  'end: records of T3': '`"ann"` `{"count":2}`'
  'end: records of T4': '`"ANN"` `{"count":2}`'
  'end: records of T5': '`2` `{"name":"ann"}`'
  'end: records of c': |-
    `1` `{"NAME":"ann"}`
    `2` `{"NAME":"ann"}`
  'end: records of s': |-
    null `{"CUSTOMER":1,"REGION":"north","AMOUNT":5}`
    null `{"CUSTOMER":1,"REGION":"south","AMOUNT":7}`
    null `{"CUSTOMER":3,"REGION":"north","AMOUNT":1}`
  'end: settings of PAIRS': partitions=1 cleanup.policy=compact
  'end: settings of T1': partitions=1 cleanup.policy=compact
  'end: settings of T2': partitions=1 cleanup.policy=compact
  'end: settings of T3': partitions=1 cleanup.policy=compact
  'end: settings of T4': partitions=1 cleanup.policy=compact
  'end: settings of T5': partitions=1 cleanup.policy=compact
  'end: settings of c': partitions=1 cleanup.policy=compact
  'end: settings of s': partitions=1 cleanup.policy=delete
  line 2: ok
  line 3: ok
  line 4: ok
  line 5: ok
  line 6: ok
  line 16: ok
  line 17: ok
  line 18: ok
  line 19: ok
  line 20: ok
  line 21: ok
  line 22: ok
  line 38: (refused)
  line 39: (refused)
  line 40: (refused)
  line 41: (refused)
  line 42: (refused)
  line 52: |-
    ok
    region STRING, count BIGINT
    ["north" 1]
    ["south" 1]
    ["north" 2]
  line 53: |-
    ok
    count BIGINT
    [1]
    [2]
    [3]
  line 54: |-
    ok
    region STRING, count BIGINT
    ["north" 1]
    ["south" 1]
    ["north" 2]
  line 71: |-
    ok
    id INTEGER, name STRING, count BIGINT
    [1 "ann" 2]
    [2 "ann" 1]
    [null null 1]
  line 72: |-
    ok
    upper STRING
    ["ANN"]
    ["ANN"]
  line 73: (refused)
  line 74: (refused)
0.7/sql/functions:
  line 2: |-
    ok
    x DECIMAL(3, 2)
    [1.50]
  line 3: |-
    ok
    x DECIMAL(2, 0)
    [-1]
  line 4: |-
    ok
    x DECIMAL(2, 0)
    [-2]
  line 5: |-
    ok
    x DECIMAL(2, 0)
    [-2]
  line 6: |-
    ok
    x DECIMAL(4, 2)
    [2.35]
  line 7: |-
    ok
    x DECIMAL(5, 0)
    [1300]
  line 8: |-
    ok
    x DECIMAL(2, 0)
    [-2]
  line 9: |-
    ok
    x DOUBLE
    [-1.0]
  line 10: |-
    ok
    x DOUBLE
    [1024.0]
  line 11: |-
    ok
    x DOUBLE
    [3.0]
  line 12: |-
    ok
    x DECIMAL(11, 1)
    [2.5]
  line 13: |-
    ok
    x DATE
    ["2026-01-01"]
  line 14: |-
    ok
    x DOUBLE
    [504.0]
  line 31: |-
    ok
    x STRING
    ["üß"]
  line 32: |-
    ok
    x STRING
    ["grüße"]
  line 33: |-
    ok
    x INTEGER
    [5]
  line 34: |-
    ok
    x INTEGER
    [7]
  line 35: |-
    ok
    x STRING
    ["aba7"]
  line 36: |-
    ok
    x STRING
    ["lo"]
  line 37: (refused)
  line 38: |-
    ok
    x STRING
    ["Hello World"]
  line 39: |-
    ok
    x STRING
    ["a-b"]
  line 40: |-
    ok
    x ARRAY<STRING>
    [["a","","b"]]
  line 41: |-
    ok
    x MAP<STRING, STRING>
    [{"a":"2"}]
  line 42: |-
    ok
    x INTEGER
    [4]
  line 43: |-
    ok
    x INTEGER
    [4]
  line 44: (refused)
  line 45: |-
    ok
    x STRING
    ["b"]
  line 46: |-
    ok
    x INTEGER
    [2]
  line 47: |-
    ok
    x STRING
    ["Xx-nn"]
  line 48: |-
    ok
    x STRING
    ["**** 1234"]
  line 49: |-
    ok
    x STRING
    ["0cc175b9c0f1b6a831c399e269772661"]
  line 50: |-
    ok
    x INTEGER
    [36]
  line 51: (refused)
  line 52: |-
    ok
    x STRING
    ["6869"]
  line 53: |-
    ok
    x INTEGER
    [1]
  line 54: |-
    ok
    x STRING
    ["34"]
  line 55: |-
    ok
    x ARRAY<STRING>
    [["1","3"]]
  line 56: |-
    ok
    x STRING
    ["a<$1\\$>b2"]
  line 57: |-
    ok
    x ARRAY<STRING>
    [["a","b","c"]]
  line 58: (refused)
  line 90: |-
    ok
    x ARRAY<INTEGER>
    [[3,2,1,null]]
  line 91: |-
    ok
    x ARRAY<INTEGER>
    [[1,null]]
  line 92: |-
    ok
    x ARRAY<INTEGER>
    [[2]]
  line 93: |-
    ok
    x ARRAY<STRING>
    [["b"]]
  line 94: |-
    ok
    x STRING
    ["1|null"]
  line 95: |-
    ok
    x ARRAY<INTEGER>
    [[2,3]]
  line 96: |-
    ok
    x INTEGER
    [5]
    [3]
    [1]
  line 97: (refused)
  line 98: |-
    ok
    x ARRAY<STRUCT<`K` STRING, `V` INTEGER>>
    [[{"K":"a","V":2},{"K":"b","V":3}]]
  line 99: |-
    ok
    x ARRAY<INTEGER>
    [[30,60]]
  line 100: |-
    ok
    x ARRAY<INTEGER>
    [[2,null]]
  line 101: |-
    ok
    x ARRAY<INTEGER>
    [[2,1]]
  line 102: |-
    ok
    x MAP<STRING, INTEGER>
    [{"b":2}]
  line 103: |-
    ok
    x ARRAY<STRING>
    [[null,null]]
    [[null,"b"]]
    [["a",null]]
    [["a","b"]]
  line 121: |-
    ok
    x STRING
    ["Wed, 1 Jul 2026 12:05 PM +02:00"]
  line 122: |-
    ok
    x TIMESTAMP
    ["2027-01-01T04:59:01.500"]
  line 123: (refused)
  line 124: |-
    ok
    x DATE
    ["2026-12-31"]
  line 125: |-
    ok
    x TIME
    ["00:30"]
  line 126: |-
    ok
    x TIMESTAMP
    ["2026-01-01T17:30:00.000"]
  line 127: |-
    ok
    x DATE
    ["2028-02-29"]
  line 128: |-
    ok
    x TIME
    ["23:00"]
  line 129: |-
    ok
    x BIGINT
    [5]
  line 130: |-
    ok
    x STRING
    ["1.10"]
  line 131: |-
    ok
    x STRING
    ["{\"a\":2,\"b\":1}"]
  line 132: |-
    ok
    x STRING
    ["[1,2]"]
  line 133: |-
    ok
    x BOOLEAN
    [false]
  line 134: |-
    ok
    x ARRAY<STRING>
    [["b","a"]]
  line 135: |-
    ok
    x STRING
    ["{\"T\":\"2026-01-01\",\"N\":1.10}"]
  line 136: |-
    ok
    x STRING
    ["1 2"]
  line 137: |-
    ok
    x STRING
    ["example.org"]
  line 138: |-
    ok
    x STRING
    ["a+b%26c"]
0.7/sql/habits:
  'end: records of orders': 'null `{"id": 1, "order": 2}` at 1'
  'end: settings of orders': partitions=1
  line 7: ok
  line 8: (refused)
  line 9: (refused)
  line 10: (refused)
  line 11: (refused)
  line 12: |-
    ok
    id BIGINT, order BIGINT
    [1 2]
  line 13: |-
    ok
    id BIGINT
    [1]
  line 14: (refused)
  line 15: |-
    ok
    ?column? BOOLEAN
  line 16: (refused)
  line 17: (refused)
  line 18: (refused)
  line 19: (refused)
  line 20: (refused)
  line 21: (refused)
  line 22: |-
    ok
    top BIGINT, interval BIGINT
    [1 1]
0.7/sql/ksqlrules:
  'end: records of t': |-
    `a` `{"n": 2147483647, "b": 9223372036854775807, "d": 1e10, "f": 1.5}` at 1
    `b` `{"n": 1, "b": 1, "d": 1.5, "f": 2.0, "s": "x"}` at 2
    `c` `{"N":-2147483648,"B":null,"D":null,"F":null,"S":null}`
  'end: settings of t': partitions=1
  line 7: ok
  line 13: |-
    ok
    count BIGINT
    [1]
  line 14: |-
    ok
    count BIGINT
    [1]
  line 15: |-
    ok
    ?column? STRING
    [null]
    ["bx"]
  line 16: |-
    ok
    ?column? INTEGER
    [1073741823]
    [0]
  line 17: |-
    ok
    d BIGINT
    [10000000000]
    [2]
  line 39: |-
    ok
    count BIGINT
    [1]
  line 40: |-
    ok
    ?column? STRING, concat STRING, ?column? DOUBLE, floor BIGINT, ?column? INTEGER, ?column? INTEGER
    ["ab" "a" 5.0E9 10000000000 2147483646 1]
    ["ab" "bx" 0.75 1 0 1]
  line 41: ok
  line 42: |-
    ok
    KSQL_COL_0 INTEGER, KSQL_COL_1 STRING, KSQL_COL_2 BIGINT
    [1073741823 "a" 10000000000]
    [0 "bx" 1]
  line 56: |-
    ok
    KSQL_COL_0 INTEGER
    [-2147483648]
    [2]
  line 57: |-
    ok
    KSQL_COL_0 BIGINT
    [-2]
    [2]
  line 58: |-
    ok
    KSQL_COL_0 BIGINT
    [9223372036854775807]
    [-3]
  line 59: |-
    ok
    KSQL_COL_0 INTEGER
    [-2147483648]
    [2]
  line 60: |-
    ok
    KSQL_COL_0 INTEGER
    [-2147483648]
    [2]
  line 61: |-
    ok
    KSQL_COL_0 BIGINT
    [-9223372036854775808]
    [2]
  line 62: |-
    ok
    KSQL_COL_0 INTEGER
    [-1]
    [1]
  line 63: |-
    ok
    KSQL_COL_0 INTEGER
    [2147483647]
    [1]
  line 64: |-
    ok
    KSQL_COL_0 BIGINT, KSQL_COL_1 BIGINT
    [9223372036854775807 -9223372036854775808]
    [1 2]
  line 65: |-
    ok
    KSQL_COL_0 INTEGER
    [-1294967296]
  line 66: |-
    ok
    KSQL_COL_0 INTEGER
    [-2147483648]
  line 67: |-
    ok
    KSQL_COL_0 BIGINT
    [-9223372036854775808]
  line 68: |-
    ok
    F INTEGER
    [1]
    [2]
  line 69: |-
    ok
    KSQL_COL_0 INTEGER, KSQL_COL_1 INTEGER
    [3 -2147483648]
  line 70: (refused)
  line 71: ok
0.7/sql/mistakes:
  'end: settings of orders': partitions=1 cleanup.policy=delete
  'end: settings of regions': partitions=2 cleanup.policy=compact
  line 2: ok
  line 3: ok
  line 9: (refused)
  line 10: (refused)
  line 11: (refused)
  line 13: (refused)
  line 14: (refused)
  line 15: (refused)
  line 16: (refused)
  line 17: |-
    ok
    id INTEGER, region STRING, amount INTEGER
  line 18: |-
    ok
    id INTEGER, region STRING, amount INTEGER
  line 19: (refused)
  line 20: (refused)
  line 21: (refused)
  line 22: (refused)
  line 23: (refused)
  line 24: (refused)
  line 25: (refused)
  line 26: (refused)
  line 27: (refused)
  line 28: (refused)
  line 51: (refused)
  line 52: (refused)
  line 53: (refused)
  line 54: (refused)
  line 55: (refused)
  line 56: (refused)
  line 57: (refused)
  line 58: (refused)
0.7/sql/operators:
  line 3: (refused)
  line 4: |-
    ok
    x INTEGER
    [-3]
  line 5: |-
    ok
    x INTEGER
    [-1]
  line 6: (refused)
  line 7: |-
    ok
    x DECIMAL(12, 1)
    [2.5]
  line 8: |-
    ok
    x DECIMAL(6, 3)
    [3.750]
  line 9: |-
    ok
    x NUMERIC
    [0.25]
  line 10: |-
    ok
    x NUMERIC
    [0.33333333333333333333]
  line 11: (refused)
  line 12: |-
    ok
    x BIGINT
    [-9223372036854775808]
  line 13: (refused)
  line 14: |-
    ok
    x STRING
    [null]
  line 31: |-
    ok
    x BOOLEAN
    [null]
  line 32: |-
    ok
    x BOOLEAN
    [null]
  line 33: |-
    ok
    x BOOLEAN
    [null]
  line 34: |-
    ok
    x BOOLEAN
    [true]
  line 35: |-
    ok
    x BOOLEAN
    [true]
  line 36: |-
    ok
    x BOOLEAN
    [null]
  line 37: |-
    ok
    x BOOLEAN
    [null]
  line 38: |-
    ok
    x BOOLEAN
    [true]
  line 39: |-
    ok
    x BOOLEAN
    [true]
  line 40: |-
    ok
    x BOOLEAN
    [true]
  line 41: |-
    ok
    x BOOLEAN
    [true]
  line 42: |-
    ok
    x BOOLEAN
    [true]
  line 43: |-
    ok
    x BOOLEAN
    [true]
  line 44: |-
    ok
    x BOOLEAN
    [false]
  line 45: |-
    ok
    x STRING
    ["two"]
  line 46: |-
    ok
    x DECIMAL(11, 1)
    [2.5]
  line 66: |-
    ok
    x INTEGER
    [3]
  line 67: |-
    ok
    x DECIMAL(2, 0)
    [-3]
  line 68: (refused)
  line 69: (refused)
  line 70: |-
    ok
    x STRING
    ["10000000000"]
  line 71: (refused)
  line 72: |-
    ok
    x BIGINT
    [12]
  line 73: |-
    ok
    x TIMESTAMP
    ["2026-12-31T23:00:00.000"]
  line 74: |-
    ok
    x DATE
    ["1969-12-31"]
  line 75: |-
    ok
    x STRING
    ["{\"A\":[1,null],\"B\":{\"k\":1.0}}"]
  line 76: |-
    ok
    x STRUCT<`B` STRING, `C` INTEGER>
    [{"B":"2","C":null}]
  line 77: |-
    ok
    x INTEGER
    [null]
  line 78: |-
    ok
    x INTEGER
    [null]
  line 79: |-
    ok
    x INTEGER
    [2]
  line 80: |-
    ok
    x INTEGER
    [1]
0.7/sql/postgresforms:
  'end: records of events': |-
    null `{"a": 1, "b": "x", "at": "2026-01-02T03:04:05.678Z", "s": {"f": 1, "g": 2}}` at 1000
    null `{"a": 1, "b": "x", "at": "2026-01-02T03:04:06Z"}` at 2000
    null `{"a": 1, "at": "2026-01-02T03:04:07.100000Z"}` at 3000
    null `{"b": "y"}` at 4000
    null `{"s": {"f": 3}}` at 5000
  'end: records of fine': 'null `{"n": 1, "at": "2026-01-02T03:04:05.678901234Z"}` at 1000'
  'end: records of rare': |-
    null `{"at": "2026-01-02T03:04:05Z"}` at 1
    null `{"at": "2026-01-02T03:04:05Z"}` at 2
    null `{"at": "2026-01-02T03:04:05.000100234Z", "coupon": 1}` at 3
    null `{"at": "2026-01-02T03:04:05Z"}` at 4
    null `{"at": "2026-01-02T03:04:05Z"}` at 5
  'end: settings of events': partitions=1
  'end: settings of fine': partitions=1
  'end: settings of rare': partitions=1
  line 23: (refused)
  line 24: |-
    ok
    f BIGINT, other BIGINT
    [1 2]
    [3 null]
  line 25: |-
    ok
    count BIGINT, count BIGINT
    [4 5]
  line 26: |-
    ok
    count BIGINT
    [3]
  line 27: |-
    ok
    bin DECIMAL(111, 0)
    [3]
  line 28: ok
  line 29: ok
  line 46: |-
    ok
    n BIGINT
    [1]
  line 47: |-
    ok
    count BIGINT
    [0]
  line 48: |-
    ok
    f BIGINT, g BIGINT
    [1 2]
  line 49: |-
    ok
    count BIGINT
    [7]
  line 50: |-
    ok
    count BIGINT
    [3]
  line 65: (refused)
  line 66: (refused)
  line 67: (refused)
  line 68: (refused)
  line 69: (refused)
  line 70: (refused)
  line 71: (refused)
  line 72: (refused)
  line 73: (refused)
  line 87: |-
    ok
    max TIMESTAMP, date_trunc TIMESTAMP, ?column? BOOLEAN
    ["1970-01-01T00:00:05.000" "1970-01-01T00:00:00.000" true]
  line 88: |-
    ok
    to_char STRING
    ["05"]
  line 97: |-
    ok
    max TIMESTAMP
    ["2026-01-02T03:04:07.100"]
  line 98: |-
    ok
    at TIMESTAMP
    ["2026-01-02T03:04:05.678901"]
  line 99: |-
    ok
    n BIGINT
    [1]
  line 100: |-
    ok
    at TIMESTAMP
    ["2026-01-02T03:04:05.678901"]
  line 101: ok
  line 102: |-
    ok
    count BIGINT
    [5]
  line 103: (refused)
  line 104: ok
  line 125: |-
    ok
    a BIGINT, count BIGINT, xs BIGINT, max STRING
    [1 1 1 "x"]
    [1 2 2 "x"]
    [1 3 2 "x"]
    [null 1 0 null]
    [null 2 0 null]
  line 126: |-
    ok
    a BIGINT, b STRING, count BIGINT
    [null "y" 1]
    [1 null 1]
    [1 "x" 2]
0.7/sql/precision:
  'end: records of events': |-
    `00000000-0000-0000-0000-000000000001` `{"at": "2026-03-29T00:10:00.1239+01:00", "ref": "none"}` at 1001
    `00000000-0000-0000-0000-000000000002` `{"at": 1774739400124}` at 1002
    `A0EEBC99-9C0B-4EF8-BB6D-6BB9BD380A11` `{"at": "2026-03-28T23:10:00.123100", "ref": "A0EEBC999C0B4EF8BB6D6BB9BD380A11"}` at 1000
  'end: records of refs': |-
    null `{"ref": "A0EEBC999C0B4EF8BB6D6BB9BD380A11"}` at 2000
    null `{"ref": "none"}` at 2001
  'end: settings of events': partitions=1
  'end: settings of refs': partitions=1
  line 14: ok
  line 15: ok
  line 16: ok
  line 17: ok
  line 18: ok
  line 19: (refused)
  line 20: |-
    ok
    id UUID, at STRING
    ["a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11" "2026-03-28 23:10:00.1231"]
    ["00000000-0000-0000-0000-000000000001" "2026-03-28 23:10:00.1239"]
    ["00000000-0000-0000-0000-000000000002" "2026-03-28 23:10:00.124"]
  line 21: |-
    ok
    id UUID, at STRING
    ["a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11" "2026-03-28 23:10:00.1231"]
    ["00000000-0000-0000-0000-000000000001" "2026-03-28 23:10:00.1239"]
    ["00000000-0000-0000-0000-000000000002" "2026-03-28 23:10:00.124"]
  line 40: |-
    ok
    count BIGINT
    [3]
  line 41: |-
    ok
    count BIGINT
    [3]
  line 42: |-
    ok
    count BIGINT
    [1]
  line 43: |-
    ok
    count BIGINT
    [1]
  line 44: |-
    ok
    count BIGINT
    [1]
  line 45: |-
    ok
    t TIMESTAMP
    ["2026-03-28T23:10:00.124"]
    ["2026-03-28T23:10:00.124600"]
    ["2026-03-28T23:10:00.125200"]
  line 46: |-
    ok
    timestampadd TIMESTAMP, format_timestamp STRING
    ["2026-03-29T23:10:00.123100" "00.123100"]
  line 67: |-
    ok
    at TIMESTAMP
    ["2026-03-28T23:10:00.123100"]
  line 68: |-
    ok
    upper STRING
    ["A0EEBC99-9C0B-4EF8-BB6D-6BB9BD380A11"]
  line 69: |-
    ok
    at TIMESTAMP
    ["2026-03-28T23:10:00.123100"]
  line 70: (refused)
  line 83: (refused)
  line 84: ok
  line 85: |-
    ok
    day DATE, later STRING
    ["2026-03-28" "2026-03-29 23:10:00.1231"]
  line 86: |-
    ok
    day DATE, later STRING
    ["2026-03-28" "2026-03-29 23:10:00.1231"]
  line 87: |-
    ok
    count BIGINT
    [1]
  line 88: (refused)
  line 89: ok
  line 90: (refused)
0.7/sql/push:
  'end: records of buyers': |-
    `ann` `{"tier": 1}` at 1
    `bob` `{"tier": 2}` at 1
  'end: records of clicks': |-
    null `{"user": "ann", "page": "a"}` at 1000
    null `{"user": "bob", "page": "a"}` at 1500
    null `{"user": "ann", "page": "b"}` at 1600
    null `{"user": "ann", "page": "a"}` at 2500
    null `{"user": "eve", "page": "a"}` at 9000
  'end: records of purchases': |-
    null `{"buyer": "ann", "n": 1}` at 2
    null `{"buyer": "ann", "n": 2}` at 3
    null `{"buyer": "bob", "n": 3}` at 4
    null `{"buyer": "eve", "n": 4}` at 5
    null `{"buyer": "eve", "n": 0}` at 6
  'end: records of users': |-
    `ann` `{"plan": "free"}` at 0
    `ann` `{"plan": "paid"}` at 2000
    `bob` `{"plan": "paid"}` at 0
    `bob` null at 3000
  'end: records of views': |-
    null `{"user": "ann", "page": "a"}` at 1100
    null `{"user": "ann", "page": "c"}` at 1700
    null `{"user": "zed", "page": "a"}` at 8000
  'end: settings of buyers': partitions=1
  'end: settings of clicks': partitions=1
  'end: settings of purchases': partitions=1
  'end: settings of users': partitions=1
  'end: settings of views': partitions=1
  line 24: ok
  line 25: |-
    ok
    user STRING, page STRING
  line 26: |-
    ok
    name STRING, plan STRING
    ["bob" "paid"]
    ["ann" "paid"]
    ["bob" null] deleted
  line 27: |-
    ok
    name STRING, plan STRING
    ["ann" "paid"]
  line 28: |-
    ok
    plan STRING, count BIGINT
    ["free" 1]
    ["paid" 1]
    ["free" null] deleted
    ["paid" 2]
    ["paid" 1]
  line 46: ok
  line 47: |-
    ok
    user STRING, plan STRING
    ["ann" "free"]
    ["bob" "paid"]
    ["ann" "free"]
    ["ann" "paid"]
    ["eve" null]
  line 48: |-
    ok
    user STRING, windowstart BIGINT, count BIGINT
    ["ann" 1000 2]
    ["bob" 1000 1]
    ["ann" 2000 1]
  line 49: |-
    ok
    user STRING, windowend BIGINT, count BIGINT
    ["ann" 1000 1]
    ["ann" 1000 null] deleted
    ["ann" 1600 2]
    ["ann" 2500 1]
  line 50: |-
    ok
    page STRING, collect_list ARRAY<STRING>
    ["a" ["ann","bob"]]
    ["a" ["ann","eve"]]
  line 51: |-
    ok
    count BIGINT
    [1]
    [2]
  line 78: (refused)
  line 79: (refused)
  line 110: ok
  line 111: |-
    ok
    n BIGINT
    [2]
  line 112: |-
    ok
    n BIGINT
    [3]
    [0]
  line 113: |-
    ok
    n BIGINT
    [3]
0.7/sql/queries:
  'end: records of customers': |-
    `"ann"` `{"CITY":"Oslo"}` at 0
    `"bob"` `{"CITY":"Rome"}` at 0
    `"eve"` `{"CITY":"Rome"}` at 0
  'end: records of orders': |-
    `1` `{"CUSTOMER":"ann","TOTAL":10,"TAGS":["a","b"]}` at 1000
    `2` `{"CUSTOMER":"ann","TOTAL":30,"TAGS":null}` at 2000
    `3` `{"CUSTOMER":"bob","TOTAL":20,"TAGS":["a"]}` at 3000
    `4` `{"CUSTOMER":null,"TOTAL":5,"TAGS":null}` at 61000
  'end: settings of customers': partitions=1 cleanup.policy=compact
  'end: settings of orders': partitions=1 cleanup.policy=delete
  line 2: ok
  line 3: ok
  line 4: ok
  line 5: ok
  line 15: |-
    ok
    name STRING, n BIGINT
    ["ann" 2]
    ["bob" 1]
    ["eve" 0]
  line 16: |-
    ok
    name STRING
  line 17: (refused)
  line 18: |-
    ok
    a INTEGER, b INTEGER
    [1 null]
  line 19: |-
    ok
    name STRING, total INTEGER
    ["ann" 30]
    ["bob" 20]
    ["eve" null]
  line 21: ok
  line 22: |-
    ok
    name STRING
  line 23: |-
    ok
    count BIGINT, max INTEGER, ?column? INTEGER, id INTEGER, id INTEGER
    [1 30 2 1 1]
  line 24: ok
  line 49: |-
    ok
    id INTEGER, total INTEGER
    [3 30]
  line 50: |-
    ok
    k INTEGER, v STRING, w STRING
    [1 "x" null]
    [2 null "y"]
  line 51: |-
    ok
    id INTEGER, tag STRING, n BIGINT
    [1 "a" 1]
    [1 "b" 2]
    [3 "a" 1]
  line 52: |-
    ok
    tag STRING, n BIGINT
    ["a" 2]
    ["b" 1]
  line 53: |-
    ok
    customer STRING
    ["ann"]
    [null]
  line 54: |-
    ok
    n INTEGER
    [1]
    [2]
    [4]
  line 55: |-
    ok
    customer STRING, g INTEGER, s BIGINT
    ["ann" 0 30]
    ["bob" 0 20]
    [null 0 5]
    [null 1 55]
  line 56: |-
    ok
    id INTEGER, s BIGINT, before INTEGER
    [1 10 null]
    [2 40 1]
    [3 50 2]
    [4 25 3]
  line 57: |-
    ok
    customer STRING, total INTEGER
    ["ann" 30]
    ["bob" 20]
    [null 5]
  line 58: |-
    ok
    busiest BIGINT
    [3]
  line 59: |-
    ok
    customer STRING, id INTEGER
    ["ann" 1]
  line 101: |-
    ok
    except INTEGER, fetch INTEGER, filter BIGINT, over INTEGER
    [1 10 1 1]
  line 103: |-
    ok
    rollup INTEGER, cube INTEGER, values INTEGER, exists INTEGER, all INTEGER
    [1 2 3 4 5]
  line 112: (refused)
  line 113: (refused)
  line 114: (refused)
  line 115: (refused)
  line 116: (refused)
  line 117: (refused)
  line 118: (refused)
  line 119: (refused)
  line 120: (refused)
  line 121: (refused)
  line 122: (refused)
  line 123: (refused)
  line 124: (refused)
  line 125: (refused)
  line 144: ok
  line 145: |-
    ok
    id INTEGER, customer STRING, twice INTEGER
    [1 "ann" 20]
    [3 "bob" 40]
  line 146: |-
    ok
    customer STRING, s BIGINT
    ["ann" 40]
    ["bob" 20]
  line 147: |-
    ok
    city STRING, windowend BIGINT, s BIGINT
    ["Oslo" 60000 10]
    ["Oslo" 60000 40]
    ["Rome" 60000 20]
  line 149: |-
    ok
    n BIGINT, start BIGINT
    [3 0]
  line 150: |-
    ok
    tag STRING
    ["a"]
    ["a"]
  line 170: (refused)
  line 171: (refused)
  line 172: (refused)
  line 173: |-
    ok
    id INTEGER, count BIGINT
    [1 0]
    [2 1]
    [3 1]
    [4 1]
  line 174: (refused)
  line 175: (refused)
  line 176: (refused)
  line 177: (refused)
  line 178: (refused)
  line 179: (refused)
  line 180: (refused)
0.7/sql/ranking:
  'end: records of BEST': |-
    `{"auction":1,"n":1}` `{"bidder":"eve","price":20}` at 5000
    `{"auction":1,"n":2}` `{"bidder":"ann","price":10}` at 5000
    `{"auction":1,"n":3}` `{"bidder":"bob","price":10}` at 5000
    `{"auction":2,"n":1}` `{"bidder":"ann","price":30}` at 4000
    `{"auction":2,"n":2}` `{"bidder":"bob","price":7}` at 11000
    `{"auction":2,"n":3}` `{"bidder":"ann","price":5}` at 11000
    `{"auction":3,"n":1}` `{"bidder":"eve","price":1}` at 25000
  'end: records of PEOPLE': |-
    null `{"bidder":"sam"}` at 1500
    null `{"bidder":"ann"}` at 1000
    null `{"bidder":"bob"}` at 2000
    null `{"bidder":"ann"}` at 4000
    null `{"bidder":"ann"}` at 3000
    null `{"bidder":"eve"}` at 5000
    null `{"bidder":"bob"}` at 11000
    null `{"bidder":"eve"}` at 25000
  'end: records of PRICES': |-
    `1` `{"price":2.5}` at 1500
    `1` `{"price":10.0}` at 1000
    `1` `{"price":10.0}` at 2000
    `1` `{"price":20.0}` at 5000
    `2` `{"price":30.0}` at 4000
    `2` `{"price":5.0}` at 3000
    `2` `{"price":7.0}` at 11000
    `3` `{"price":1.0}` at 25000
  'end: records of bids': |-
    `1` `{"BIDDER":"ann","PRICE":10}` at 1000
    `1` `{"BIDDER":"bob","PRICE":10}` at 2000
    `1` `{"BIDDER":"eve","PRICE":20}` at 5000
    `2` `{"BIDDER":"ann","PRICE":30}` at 4000
    `2` `{"BIDDER":"ann","PRICE":5}` at 3000
    `2` `{"BIDDER":"bob","PRICE":7}` at 11000
    `3` `{"BIDDER":"eve","PRICE":1}` at 25000
  'end: records of offers': '`1` in 1 `{"SELLER":"sam","PRICE":2.5}` at 1500'
  'end: settings of BEST': partitions=1 cleanup.policy=compact
  'end: settings of PEOPLE': partitions=1 cleanup.policy=delete
  'end: settings of PRICES': partitions=1 cleanup.policy=delete
  'end: settings of auctions': partitions=1 cleanup.policy=compact
  'end: settings of bids': partitions=1 cleanup.policy=delete
  'end: settings of offers': partitions=2 cleanup.policy=delete
  line 2: ok
  line 3: ok
  line 4: ok
  line 5: ok
  line 7: ok
  line 8: ok
  line 19: |-
    ok
    bidder STRING, price INTEGER
    ["ann" 10]
    ["bob" 10]
    ["eve" 20]
  line 20: |-
    ok
    auction INTEGER, bidder STRING, price INTEGER
    [1 "ann" 10]
    [2 "ann" 30]
  line 22: |-
    ok
    auction INTEGER, bidder STRING, price INTEGER, n BIGINT
    [1 "ann" 10 1]
    [1 "bob" 10 2]
    [1 "eve" 20 1]
    [1 "ann" 10 2]
  line 39: |-
    ok
    n BIGINT, bidder STRING
    [1 "ann"]
    [2 "bob"]
    [1 "ann"]
    [2 null] deleted
  line 50: |-
    ok
    start BIGINT, bidder STRING, price INTEGER, n BIGINT
    [0 "ann" 30 1]
    [10000 "bob" 7 1]
  line 52: |-
    ok
    start BIGINT, bidder STRING, price INTEGER, n BIGINT
    [-6000 "ann" 10 1]
    [4000 "ann" 30 1]
    [24000 "eve" 1 1]
  line 54: |-
    ok
    until BIGINT, auction INTEGER, bids BIGINT
    [10000 1 3]
    [15000 1 1]
    [20000 2 1]
  line 73: |-
    ok
    auction INTEGER, bidders BIGINT
    [2 1]
    [2 2]
  line 75: |-
    ok
    bidder STRING, owes BIGINT
    ["ann" 10]
    ["ann" null] deleted
    ["eve" 20]
  line 87: |-
    ok
    auction INTEGER, total DOUBLE
    [1 2.5]
    [1 12.5]
    [2 7.0]
  line 88: ok
  line 89: ok
  line 90: ok
  line 91: ok
  line 92: (refused)
  line 93: (refused)
  line 107: (refused)
  line 108: (refused)
  line 109: (refused)
  line 110: (refused)
  line 111: (refused)
  line 112: (refused)
  line 113: (refused)
0.7/sql/replace:
  'end: records of SUMS': '`x` `{"N": 1}` at 1'
  'end: settings of COUNTS': partitions=1 cleanup.policy=compact
  'end: settings of JOINED': partitions=1 cleanup.policy=compact
  'end: settings of RECENT': partitions=1 cleanup.policy=compact
  'end: settings of SUMS': partitions=1 cleanup.policy=compact
  'end: settings of a': partitions=1 cleanup.policy=compact
  'end: settings of b': partitions=1 cleanup.policy=compact
  line 2: ok
  line 3: ok
  line 4: ok
  line 5: ok
  line 6: ok
  line 16: (refused)
  line 17: (refused)
  line 18: (refused)
  line 26: ok
  line 27: (refused)
  line 34: ok
  line 35: ok
  line 46: ok
  line 47: ok
  line 48: ok
0.7/sql/samples:
  'end: records of CP': |-
    null `{"n":1,"d":0.5,"s":"a","b":true,"o":{"x":1}}` at 1
    null `{"n":1,"d":0.1,"s":"a","b":true,"o":{"x":1}}` at 2
    null `{"n":7,"d":null,"s":null,"b":null,"o":null}` at 3
    null `{"n":null,"d":9.00719925... 14 lines, f55124de84848d5c
  'end: records of ev': |-
    `k` `{"n": 1}` at 11
    null `{"n": 1, "d": 0.5, "s": "a", "b": true, "o": {"x": 1}}` at 1
    null `{"n": 1, "d": 0.10000000000000001, "s": "a", "b": true, "o": {"x": 1}}` at 2
    null `{"n": "007"}` at 3
    null `{"d": 9007199254740993}` at 4
    null `{"s": 10}` at 5
    null `{"b": "no"}` at 6
    null `{"o": {"x": 1, "y": 2}}` at 7
    null `{"n": 1, "coupon": "x"}` at 8
    null `{"n": 1, "coupon": "x"}` at 9
    null `{"N": 1, "n": 2}` at 10
    null `{"n": 1, "coupon": null, "d": 1e-3}` at 12
    null `{"n": 1, "d": 0.30000000000000004}` at 13
    null `{"n": 1}` at 14
  'end: settings of CP': partitions=1 cleanup.policy=delete
  'end: settings of ev': partitions=1
  line 20: ok
  line 21: ok
  line 27: |-
    ok
    n BIGINT
    [7]
  line 28: |-
    ok
    max DOUBLE
    [9.007199254740992E15]
  line 29: |-
    ok
    max STRING
    ["a"]
  line 30: |-
    ok
    b BOOLEAN
    [false]
  line 31: |-
    ok
    o STRUCT<`x` BIGINT>
    [{"x":1}]
  line 32: |-
    ok
    n BIGINT, d DOUBLE, s STRING, b BOOLEAN, o STRUCT<`x` BIGINT>
    [1 null null null null]
    [1 null null null null]
  line 33: |-
    ok
    n BIGINT
    [2]
  line 34: |-
    ok
    n BIGINT, d DOUBLE, s STRING, b BOOLEAN, o STRUCT<`x` BIGINT>
    [1 null null null null]
  line 64: |-
    ok
    sum NUMERIC
    [2]
  line 65: |-
    ok
    n BIGINT, d DOUBLE, s STRING, b BOOLEAN, o STRUCT<`x` BIGINT>
    [1 0.001 null null null]
    [1 0.30000000000000004 null null null]
    [1 null null null null]
  line 66: |-
    ok
    count BIGINT
    [14]
  line 78: |-
    ok
    n BIGINT, d DOUBLE, s STRING, b BOOLEAN, o STRUCT<`x` BIGINT>
    [7 null null null null]
  line 79: ok
0.7/sql/spellings:
  'end: records of orders': |-
    null `{"id": 1, "at": {"city": "Oslo"}, "e": "trade", "E": 10}` at 1
    null `{"ID": 2, "AT": {"CITY": "Rome"}, "E": 20}` at 2
    null `{"Id": 3, "e": "quote"}` at 3
  'end: settings of orders': partitions=1
  line 9: |-
    ok
    id BIGINT, at STRUCT<`city` STRING>, e STRING, e BIGINT
    [1 {"city":"Oslo"} "trade" 10]
    [2 {"city":"Rome"} null 20]
    [3 null "quote" null]
  line 10: |-
    ok
    total NUMERIC, cities BIGINT
    [6 2]
  line 11: |-
    ok
    e STRING
    ["trade"]
    [null]
    ["quote"]
  line 12: |-
    ok
    e BIGINT
    [10]
    [20]
    [null]
  line 31: ok
  line 32: |-
    ok
    id INTEGER
    [1]
    [null]
    [null]
0.7/sql/standard:
  'end: records of A': |-
    `x` null at 4
    `y` `{"mean":5.00}` at 3
  'end: records of spelled': |-
    null `{"id": 1, "at": "2026-03-01T09:10:00Z", "day": "2026-03-01"}` at 1000
    null `{"id": 2, "at": "2026-03-01T10:00:00+02:00", "day": "2026-03-01"}` at 2000
    null `{"id": 3, "at": "2026-03-01 23:40:00", "day": "2026-03-01"}` at 3000
    null `{"id": 4, "at": "2026-03-01T09:10:00.500Z", "day": "2026-03-01"}` at 4000
  'end: records of stock': |-
    `a` `{"shop": "x", "n": 5}` at 1
    `a` `{"shop": "y", "n": 5}` at 3
    `b` `{"shop": "x", "n": 2}` at 2
    `b` null at 4
  'end: records of visits': |-
    null `{"page": "home", "n": 2, "at": "2026-03-01T09:10:00Z", "user": {"tags": ["a", "b"], "age": 30}, "raw": "{\"k\": [1, 2]}"}` at 1000
    null `{"page": "home", "n": 0, "at": "2026-03-01T23:40:00Z", "user": {"tags": []}, "raw": "{}"}` at 2000
    null `{"n": 4, "at": "2026-03-02T08:05:00Z", "customerId": 7}` at 3000
  'end: settings of A': partitions=1 cleanup.policy=compact
  'end: settings of spelled': partitions=1
  'end: settings of stock': partitions=1
  'end: settings of visits': partitions=1
  line 9: |-
    ok
    x NUMERIC
    [0.33333333333333333333]
  line 10: |-
    ok
    x STRING
    [null]
  line 11: (refused)
  line 12: |-
    ok
    x BOOLEAN
    [false]
  line 13: |-
    ok
    x INTEGER
    [3]
  line 14: |-
    ok
    x TIMESTAMP
    ["2024-02-29T00:00:00.000"]
  line 15: |-
    ok
    x NUMERIC
    [289.1428571428571429]
  line 16: |-
    ok
    x STRING
    ["a"]
  line 17: |-
    ok
    x BOOLEAN
    [true]
  line 18: |-
    ok
    x JSON
    [[1]]
  line 19: (refused)
  line 20: |-
    ok
    x DECIMAL(10, 0)
    [1]
  line 36: |-
    ok
    ilike STRING, current_date BIGINT
    ["home" 0]
  line 37: ok
  line 38: |-
    ok
    j STRING
    ["1"]
  line 39: ok
  line 50: ok
  line 51: ok
  line 52: |-
    ok
    customerId BIGINT, ?column? STRING, ?column? STRING, ?column? STRING, ?column? BIGINT, ?column? JSON
    [null "b" "[\"a\", \"b\"]" null 31 2]
    [null null "[]" null null null]
    [7 null null null null null]
  line 53: |-
    ok
    date_trunc TIMESTAMP, ?column? TIMESTAMP, ?column? TIMESTAMP, extract DECIMAL(25, 6), rowtime DATE
    ["2026-03-02T00:00:00.000" "2026-03-02T09:05:00.000" "1970-01-01T00:00:02.000" 3.000000 "1970-01-01"]
  line 67: (refused)
  line 68: |-
    ok
    ?column? BIGINT
    [4]
    [null]
    [2]
  line 69: |-
    ok
    page STRING, sum DECIMAL(38, 0), avg NUMERIC, string_agg STRING, bool_or BOOLEAN
    ["home" null 2 "home" false]
    ["home" 0 1 "home+home" true]
    [null 4 4 null false]
  line 70: (refused)
  line 71: |-
    ok
    page STRING, sum INTERVAL
    ["home" "166666666 years 8 mons"]
    ["home" null]
    [null "166666666 years 8 mons"]
  line 72: |-
    ok
    past BOOLEAN, today BOOLEAN
    [true true]
  line 105: ok
  line 106: |-
    ok
    shop STRING, sum BIGINT, avg DOUBLE, var_pop NUMERIC, every BOOLEAN
    ["x" 5 5.0 0 true]
    ["x" 7 3.5 2.25 false]
    ["x" 2 2.0 0 false]
    ["y" 5 5.0 0 true]
    ["x" null null null null] deleted
  line 118: (refused)
  line 119: (refused)
  line 120: (refused)
  line 121: (refused)
  line 122: ok
  line 123: |-
    ok
    shop STRING, mean DECIMAL(102, 2)
    ["y" 5.00]
  line 134: (refused)
  line 135: (refused)
  line 136: (refused)
  line 137: (refused)
  line 138: (refused)
  line 139: (refused)
  line 157: ok
  line 158: |-
    ok
    id BIGINT, day STRING
    [1 "2026-03-01"]
    [4 "2026-03-01"]
    [3 "2026-03-01"]
  line 159: |-
    ok
    ?column? INTERVAL
    ["15:40:00"]
  line 160: |-
    ok
    id BIGINT, count BIGINT
    [1 1]
    [2 1]
    [3 1]
    [4 2]
  line 161: |-
    ok
    id BIGINT, count BIGINT
    [1 1]
    [2 2]
    [3 2]
    [4 2]
  line 162: (refused)
  line 163: (refused)
0.7/sql/topics:
  'end: records of late': |-
    null `{"n": 1}` at 1
    null `{"n": 1}` at 2
    null `{"n": 2.5}` at 3
    null `{"n": 1}` at 4
    null `{"n": 1}` at 5
  'end: records of lines': null `first line` at 1
  'end: records of shop.orders-v2': |-
    `a` `{"region": "north", "amount": 10, "price": 1.5, "tags": ["x", "y"], "to": {"city": "Oslo"}, "id": 9007199254740993}` at 1000
    `b` `{"region": "south", "amount": 5, "price": 2, "tags": []}` at 2000
    `c` `{"region": "north", "amount": 7}` at 3000
    `d` `not json` at 4000
    `e` null at 5000
    `f` `{"amount": 1}` at 6000
  'end: settings of empty': partitions=1
  'end: settings of late': partitions=1
  'end: settings of lines': partitions=1
  'end: settings of shop.orders-v2': partitions=1
  line 12: |-
    ok
    rowkey STRING, region STRING, amount BIGINT, price DOUBLE, tags ARRAY<STRING>, to STRUCT<`city` STRING>, id BIGINT
    ["a" "north" 10 1.5 ["x","y"] {"city":"Oslo"} 9007199254740993]
  line 13: |-
    ok
    region STRING, count BIGINT
    ["north" 2]
    ["south" 1]
    [null 1]
  line 14: |-
    ok
    city STRING, tag STRING
    ["Oslo" "x"]
    ["Oslo" "y"]
  line 29: |-
    ok
    rowkey STRING
    ["f"]
  line 30: |-
    ok
    rowkey STRING
    ["a"]
    ["c"]
  line 31: |-
    ok
    rowkey STRING
  line 32: |-
    ok
    rowkey STRING, rowkey STRING
    ["c" "a"]
  line 45: |-
    ok
    windowstart BIGINT, windowend BIGINT, sum NUMERIC
    [1000 3000 22]
    [6000 6000 1]
  line 46: |-
    ok
    collect_list ARRAY<BIGINT>
    [[10,5]]
    [[5,7,1]]
  line 47: |-
    ok
    stddev_samp NUMERIC, topk ARRAY<BIGINT>, histogram MAP<STRING, BIGINT>, latest_by_offset STRING
    [2.5166114784235832 [10,7] {"north":2,"south":1} "north"]
  line 48: ok
  line 49: (refused)
  line 80: ok
  line 81: ok
  line 82: |-
    ok
    sum NUMERIC
    [6.5]
  line 83: |-
    ok
    rowval STRING
    ["first line"]
  line 95: (refused)
  line 96: (refused)
  line 108: (refused)
  line 109: (refused)
  line 110: |-
    ok
    count BIGINT
    [0]
0.7/sql/unfit:
  'end: records of sales': |-
    null `{"amount":1,"item":{"grams":[1]},"code":1}` at 1
    null `{"amount":1,"item":{"grams":[1]},"code":1}` at 2
    null `not JSON` at 3
    null `{"amount":2.5,"item":{"grams":[1]},"code":1}` at 4
    null `{"amount":1,"item":{"grams":[0.25]},"code":"none"}` at 5
    null `{"amount":1,"item":{"grams":[1]},"code":1}` at 6
    null `{"amount":1,"item":{"grams":[1]},"code":1}` at 7
  'end: records of stock': |-
    `a` `{"n":"many","at":1}` at 1
    `a` `{"n":0}` at 2
    `a` `{"n":2,"at":1}` at 3
    `a` `{"n":"few"}` at 4
    null `{"n":1}` at 5
  'end: settings of sales': partitions=1
  'end: settings of stock': partitions=1
  line 13: ok
  line 14: |-
    ok
    count BIGINT, sum NUMERIC
    [6 7.5]
  line 15: ok
  line 16: |-
    ok
    count BIGINT, sum NUMERIC, sum NUMERIC
    [6 7.5 5.25]
  line 17: (refused)
  line 18: (refused)
  line 19: (refused)
  line 20: ok
  line 21: |-
    ok
    sum NUMERIC
    [5]
  line 22: ok
  line 57: ok
  line 58: |-
    ok
    count BIGINT
    [3]
  line 59: (refused)
  line 60: (refused)
  line 61: ok
  line 62: |-
    ok
    k STRING, n INTEGER
    ["a" 2]
  line 63: (refused)
  line 83: (refused)
  line 93: (refused)
0.7/sql/views:
  'end: records of clicks': null `{"page":"a"}` at 1
  'end: settings of COPY': partitions=1 cleanup.policy=compact
  'end: settings of clicks': partitions=1
  line 2: ok
  line 3: ok
  line 4: ok
  line 5: ok
  line 6: |-
    ok
    place STRING, sum BIGINT
    ["north" 17]
    [null 5]
  line 7: |-
    ok
    place STRING, sum BIGINT
    ["north" 17]
  line 8: ok
  line 9: ok
  line 10: ok
  line 28: ok
  line 29: |-
    ok
    inside BOOLEAN, outside BOOLEAN
    [null null]
  line 30: ok
  line 31: (refused)
  line 32: ok
  line 44: |-
    ok
    count BIGINT
    [3]
  line 45: ok
  line 46: ok
  line 47: ok
  line 48: ok
  line 49: |-
    ok
    id INTEGER, amount INTEGER, region STRING
    [1 10 "north"]
  line 50: |-
    ok
    id INTEGER, note STRING
    [1 "mine"]
  line 51: ok
  line 52: ok
  line 53: ok
  line 54: |-
    ok
    count BIGINT
    [2]
  line 86: ok
  line 87: ok
  line 88: ok
  line 89: ok
  line 90: ok
  line 91: |-
    ok
    page STRING, one STRING
    ["a" "1"]
  line 102: ok
  line 103: ok
  line 104: ok
  line 105: |-
    ok
    x INTEGER
    [2]
  line 106: (refused)
  line 107: (refused)
  line 108: (refused)
  line 109: (refused)
  line 110: ok
  line 111: (refused)
  line 112: (refused)
  line 113: (refused)
  line 114: ok
  line 115: (refused)
  line 116: (refused)
  line 117: (refused)
  line 118: (refused)
  line 119: (refused)
  line 120: ok
  line 147: (refused)
  line 148: (refused)
  line 149: (refused)
  line 150: (refused)
  line 151: (refused)
  line 152: (refused)
  line 153: (refused)
  line 154: (refused)
  line 167: ok
  line 168: |-
    ok
    k INTEGER, n INTEGER
    [1 10]
    [3 7]
  line 169: |-
    ok
    place STRING, sum BIGINT
    ["north" 10]
    [null 5]
    ["north" 17]
  line 170: (refused)
  line 171: ok
  line 172: ok
  line 173: ok
  line 174: (refused)
  line 175: (refused)
  line 176: ok
  line 177: ok
  line 178: ok
  line 179: (refused)
  line 180: ok
  'line 180: records of clicks': null `{"page":"a"}` at 1
  'line 180: records of o': |-
    "\x00\x00\x00\x01" `{"AMOUNT":10,"REGION":"north"}`
    "\x00\x00\x00\x02" `{"AMOUNT":5,"REGION":null}`
    "\x00\x00\x00\x03" `{"AMOUNT":7,"REGION":"north"}`
  'line 180: settings of COPY': partitions=1 cleanup.policy=compact
  'line 180: settings of clicks': partitions=1
  'line 180: settings of o': partitions=1 cleanup.policy=compact
  line 181: ok
0.7/sql/zones:
  'end: records of t': |-
    `a` `{"n": 1}`
    `a` `{"n": 2}`
    `a` `{"n": 4}`
    `a` `{"n": 8}`
    `a` `{"n": 16}`
    `a` `{"n": 32}`
    `a` `{"n": 64}`
    `a` `{"n": 128}`
  'end: settings of t': partitions=1
  line 14: ok
  line 15: ok
  line 16: |-
    ok
    s TIMESTAMP, hours BIGINT, n BIGINT
    ["2026-03-27T23:00:00.000" 24 1]
    ["2026-03-28T23:00:00.000" 23 6]
    ["2026-03-29T22:00:00.000" 24 8]
    ["2026-10-23T22:00:00.000" 24 16]
    ["2026-10-24T22:00:00.000" 25 96]
    ["2026-10-25T23:00:00.000" 24 128]
  line 18: |-
    ok
    s TIMESTAMP, hours BIGINT, n BIGINT
    ["2026-03-27T23:00:00.000" 24 1]
    ["2026-03-28T23:00:00.000" 23 6]
    ["2026-03-29T22:00:00.000" 24 8]
    ["2026-10-23T22:00:00.000" 24 16]
    ["2026-10-24T22:00:00.000" 25 96]
  line 40: |-
    ok
    s TIMESTAMP, n BIGINT
    ["2026-03-28T22:00:00.000" 7]
    ["2026-03-29T22:00:00.000" 8]
  line 41: |-
    ok
    s TIMESTAMP, n BIGINT
    ["2026-03-27T00:30:00.000" 3]
    ["2026-03-28T00:30:00.000" 15]
    ["2026-03-29T00:30:00.000" 12]
  line 53: (refused)
  line 54: (refused)
  line 55: (refused)
