# Release 0.5 has no queues, only their parts.
version: 1

topics:
  shop.jobs:
    partitions: 2
    config:
      remote.storage.enable: true
      local.retention.ms: 5s
  shop.jobs.later:
    config:
      klamm.delay.target: shop.jobs

groups:
  shop.jobs:
    config:
      share.auto.offset.reset: earliest
      share.isolation.level: read_committed
      share.delivery.count.limit: 10
