# The cluster's schedules. See docs/scheduler.md for all fields.
schedules:
  audit:
    description: checks whether files of the image's Debian packages were changed
    every: 1m
    kind: package.audit # submits a package.verify for each package
    queue: audit
    max_attempts: 1 # the next run is soon enough
