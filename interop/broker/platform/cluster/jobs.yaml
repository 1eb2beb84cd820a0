version: 1

queues:
  shop.jobs:
    partitions: 2
    config:
      remote.storage.enable: true
      local.retention.ms: 5s
    attempts: 10
    keep-finished: 7d # the audit reads all jobs
