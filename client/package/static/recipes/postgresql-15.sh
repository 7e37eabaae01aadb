# shellcheck shell=sh disable=SC2154
# Only libpq, with TLS, and without Kerberos and LDAP. Sockets are where Debian has them.
"$source/configure" --host="$host" --without-readline --without-zlib --without-icu \
    --with-ssl=openssl --with-includes="$prefix/include" --with-libraries="$prefix/lib" \
    --with-system-tzdata=/usr/share/zoneinfo
make -C src/backend generated-headers
make -j"$jobs" -C src/common libpgcommon_shlib.a
make -j"$jobs" -C src/port libpgport_shlib.a
make -j"$jobs" -C src/interfaces/libpq libpq.a SHLIB_PREREQS=
cp src/interfaces/libpq/libpq.a src/common/libpgcommon_shlib.a src/port/libpgport_shlib.a \
    "$prefix/lib"
cp "$source/src/interfaces/libpq/libpq-fe.h" "$source/src/include/postgres_ext.h" \
    src/include/pg_config_ext.h "$prefix/include"
write_pc libpq '-lpq -lpgcommon_shlib -lpgport_shlib -lssl -lcrypto'
