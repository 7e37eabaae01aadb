# Rules for muster-alerts; see /usr/share/doc/muster/docs/alerts.md. Add a rule, then run
#   muster alerts test /etc/muster/alerts.yaml failed
#   systemctl enable --now muster-alerts
# Create a file for a secret with install -o muster-alerts -m 600 /dev/null /etc/muster/slack.url
alerts:
#  failed:
#    on: job.parked
#    slack: {file: /etc/muster/slack.url}
#  broker-down:
#    on: broker.down
#    slack: {file: /etc/muster/slack.url}
