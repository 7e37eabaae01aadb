# shellcheck shell=sh disable=SC2154
# Only libpq, with TLS, and without Kerberos and LDAP. Its paths are those of Debian's.
"$source/configure" --host="$host" --without-readline --without-zlib --without-icu \
    --with-ssl=openssl --with-includes="$prefix/include" --with-libraries="$prefix/lib" \
    --with-system-tzdata=/usr/share/zoneinfo --sysconfdir=/etc/postgresql-common \
    pgac_cv_sse42_crc32_intrinsics__msse4_2=no # for this check, zig would build musl again
make -C src/backend generated-headers
make -C src/common libpgcommon_shlib.a
make -C src/port libpgport_shlib.a
make -C src/interfaces/libpq libpq.a SHLIB_PREREQS=
$AR d src/common/libpgcommon_shlib.a hashfn_shlib.o # unused, and muster has a hash_bytes() too
cp src/interfaces/libpq/libpq.a src/common/libpgcommon_shlib.a src/port/libpgport_shlib.a \
    "$prefix/lib"
cp "$source/src/interfaces/libpq/libpq-fe.h" "$source/src/include/postgres_ext.h" \
    src/include/pg_config_ext.h "$prefix/include"
write_pc libpq '-lpq -lpgcommon_shlib -lpgport_shlib -lssl -lcrypto'
