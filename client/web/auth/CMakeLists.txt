# Tokens and their rights. The command line uses them, too.
pkg_check_modules(SODIUM REQUIRED IMPORTED_TARGET libsodium)
add_library(muster_web_auth STATIC access.c grant.c origin.c signed_token.c tokens.c tokens_add.c)
target_link_libraries(muster_web_auth PUBLIC muster_settings muster_conn PRIVATE PkgConfig::SODIUM)
