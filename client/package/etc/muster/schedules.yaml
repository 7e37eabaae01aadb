# Recurring jobs for muster-scheduler.service. Enable it with systemctl enable --now muster-scheduler
# Changes to this file are picked up automatically. Check them first with muster schedule check FILE
#
# To add a schedule, replace the last line with entries like this:
#
# schedules:
#   nightly:
#     cron: "30 2 * * *"
#     timezone: Europe/Berlin
#     kind: report.send
#     catch_up_window: 12h

schedules: {}
