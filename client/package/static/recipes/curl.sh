# shellcheck shell=sh disable=SC2154,SC2046
# It gets no path of certificates, since muster-alerts looks for the system's when it runs.
cross_cmake -S "$source" -B . -DHTTP_ONLY=ON -DCURL_USE_OPENSSL=ON -DOPENSSL_ROOT_DIR="$prefix" \
    -DCURL_CA_BUNDLE=none -DCURL_CA_PATH=none \
    $(printf -- '-D%s=OFF ' BUILD_CURL_EXE BUILD_TESTING PICKY_COMPILER CURL_USE_LIBPSL \
        CURL_USE_LIBSSH2 USE_LIBIDN2 CURL_ZLIB)
ninja install
write_pc libcurl '-lcurl -lssl -lcrypto'
