# Rules for muster-alerts; see /usr/share/doc/muster/docs/alerts.md. Uncomment these rules, then run
#   muster alerts test /etc/muster/alerts.yaml failed
#   systemctl enable --now muster-alerts
# Create a file for a secret with install -o muster-alerts -m 600 /dev/null /etc/muster/slack.url
alerts:
#  failed:
#    on: job.parked
#    slack: {file: /etc/muster/slack.url}
#  failing:
#    on: job.failing
#    slack: {file: /etc/muster/slack.url}
#  waiting:
#    on: queue.waiting
#    slack: {file: /etc/muster/slack.url}
#  no-worker:
#    on: queue.no_worker
#    slack: {file: /etc/muster/slack.url}
#  late:
#    on: schedule.late
#    slack: {file: /etc/muster/slack.url}
#  unhealthy:
#    on: broker.unhealthy
#    slack: {file: /etc/muster/slack.url}
#  warning:
#    on: broker.warning
#    slack: {file: /etc/muster/slack.url}
#  broker-down:
#    on: broker.down
#    slack: {file: /etc/muster/slack.url}
