version: 1

teams:
  shop:
    produce: 20MB
    storage: 10GB
    partitions: 200
    password: ${env:PASSWORD}

acls:
  - {principal: shop, operations: write, resources: "topic:receipts"}

quotas:
  - {client-id: reports, consume: 1MB}
