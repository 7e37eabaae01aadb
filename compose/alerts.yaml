# Rules for the `alerts` service; see docs/alerts.md.
alerts:
  failed:
    on: job.parked
    webhook: &webhook {env: MUSTER_WEBHOOK}
  broker-down:
    on: broker.down
    webhook: *webhook
