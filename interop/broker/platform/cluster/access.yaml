version: 1

teams:
  shop:
    produce: 20MB
    storage: 10GB
    partitions: 200
    password: ${env:PASSWORD}

users:
  services:
    password: ${dir:.:service.password}
  scheduler:
    password: ${dir:.:service.password}

acls:
  - {principal: services, operations: all, resources: ["topic:*", "group:*", "txn:*"]}
  # To check the rights of a view's creator.
  - {principal: services, operations: [describe, describe-configs], resources: cluster}

  - {principal: scheduler, operations: [read, write, delete, describe-configs], resources: "topic:shop.jobs.later"}
  - {principal: scheduler, operations: [write, describe-configs], resources: "topic:shop.jobs"}
  - {principal: scheduler, operations: read, resources: "group:klamm-scheduler-*"}
  - {principal: scheduler, operations: write, resources: "txn:klamm-scheduler-*"}
  - {principal: scheduler, operations: [create, write], resources: "topic:_klamm_reports"}

  - {principal: shop, operations: write, resources: "topic:receipts"}

quotas:
  - {client-id: reports, consume: 1MB}
