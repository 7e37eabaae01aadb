#!/bin/sh
# Fills FOLDER with scripts that run arm64 programs under qemu-user, also when one starts another.
# $QEMU names the emulator. The worker needs subreapers, which qemu 7.2 lacks and 10.2 has.
# usage: under_qemu.sh PROGRAMS FOLDER
set -eu
mkdir -p "$2"
for program in "$1"/muster*; do
    name=${program##*/}
    cp "$program" "$2/$name.arm64"
    # Without a limit, qemu can take all memory to keep track of the broker's map of 16 TiB.
    cat >"$2/$name" <<SCRIPT
#!/bin/sh
ulimit -v 15000000
export MUSTERD_INSECURE=true # qemu cannot look up who connects
exec ${QEMU:-qemu-aarch64-static} -0 $name "$(realpath "$2")/$name.arm64" "\$@"
SCRIPT
    chmod +x "$2/$name"
done
