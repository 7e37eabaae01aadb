# muster-alerts. All but main() is a library, so that tests can use it.
if(NOT MUSTER_ALERTS)
  return()
endif()
pkg_check_modules(SODIUM REQUIRED IMPORTED_TARGET libsodium)
add_library(
  muster_alerts STATIC
  files.c loop.c options.c
  find/failing.c find/scan.c watch/digest.c watch/saved.c watch/watch.c
  rules/rules.c rules/secret.c
  send/command.c send/delivery.c send/message.c send/sender.c send/webhook.c)
target_link_libraries(
  muster_alerts
  PUBLIC muster_client muster_schedules muster_settings
  PRIVATE PkgConfig::CURL PkgConfig::SODIUM)

add_executable(muster-alerts main.c)
target_link_libraries(muster-alerts PRIVATE muster_alerts)
