# shellcheck shell=sh disable=SC2154,SC2046
# It does not read openssl.cnf, which on other systems is written for other versions.
"$source/Configure" "linux-$arch" --prefix="$prefix" --libdir=lib --openssldir=/etc/ssl \
    $(printf 'no-%s ' shared tests module dso engine legacy async comp dtls cms cmp ts ct srp \
        ssl-trace aria bf blake2 camellia cast idea md4 mdc2 rc2 rc4 rc5 rmd160 seed siphash sm2 \
        sm3 sm4 whirlpool ec2m autoload-config)
make build_libs
make install_dev
