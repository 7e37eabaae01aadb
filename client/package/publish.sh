#!/bin/sh
# Publishes the packages of ./run release: a draft release on GitHub, the registries, and last the
# release itself. What is published already is skipped, so after a failure it can be run again.
# PUBLISHING.md, in this folder, says which credentials it needs.
# usage: publish.sh PACKAGES [STEP...]    (default: all of STEPS)
set -eu
STEPS='check_tag check_packages draft npm pypi rubygems image release'
# The platforms on which tests/integration/release/gate.py must have passed.
TARGETS='x86_64 aarch64 alpine'
top=$(cd "$(dirname "$0")/../.." && pwd)
version=$(sh "$top/client/package/version.sh")
tag=v$version

say() { printf 'publish: %s\n' "$*"; }
die() {
    printf 'publish: %s\n' "$*" >&2
    exit 1
}

print_release_notes() {
    awk -v heading="## $version" '/^## / { inside = $0 == heading; next } inside' \
        "$top/CHANGELOG.md"
}

# The changelog's links are relative to the repository, and a release's page is not.
make_links_absolute() {
    sed -E "s,\]\(([^):]*)\),]($(read_repository_url_from_package)/blob/$tag/\1),g"
}

read_repository_url_from_package() {
    tar -xOf "muster-jobs-$version.tgz" package/package.json | sed -n 's/.*"git+\(.*\)\.git".*/\1/p'
}

print_release_state() {
    if answer=$(gh release view "$tag" --json isDraft --jq .isDraft 2>&1); then
        if [ "$answer" = true ]; then echo draft; else echo public; fi
    elif [ "$answer" = "release not found" ]; then
        echo none
    else
        die "cannot look for the release $tag: $answer"
    fi
}

step_check_tag() {
    [ -n "$(print_release_notes)" ] || die "CHANGELOG.md has no section \"## $version\""
    git -C "$top" tag --points-at HEAD | grep -qxF "$tag" || die "this commit lacks the tag $tag"
}

step_check_packages() {
    [ ! -e OUTDATED ] || die "the libraries lack Debian's security updates: see the file OUTDATED"
    sha256sum --check --quiet SHA256SUMS || die "the packages have changed since they were built"
    [ -e "muster-jobs-$version.tgz" ] || die "these are not the packages of version $version"
    [ -n "$(read_repository_url_from_package)" ] ||
        die "the packages name no repository; build them with MUSTER_REPOSITORY set to its address"
    for target in $TARGETS; do
        cmp -s SHA256SUMS "passed-$target" || die "the packages have not passed the gate on $target"
    done
    : "${MUSTER_IMAGE:?is the name under which the image is published}"
}

# Creates the release as a draft, and uploads the packages to it.
step_draft() {
    state=$(print_release_state)
    # Two builds of a commit differ, and the registries may already have files of the first.
    sums=$(gh release download "$tag" --pattern SHA256SUMS --output - 2>/dev/null || true)
    [ -z "$sums" ] || [ "$sums" = "$(cat SHA256SUMS)" ] ||
        die "the release $tag has the packages of another build; go on with those"
    case $state in
    public) say "the release $tag is there already" && return ;;
    none)
        print_release_notes | make_links_absolute |
            gh release create "$tag" --draft --verify-tag -F -
        ;;
    esac
    awk '{ print $2 }' SHA256SUMS | xargs gh release upload "$tag" --clobber SHA256SUMS
}

# The programs go first, so that the library never depends on something that is not there.
step_npm() {
    for file in muster-jobs-linux-*.tgz "muster-jobs-$version.tgz"; do
        if [ -n "$(npm view "${file%-"$version".tgz}@$version" version 2>/dev/null)" ]; then
            say "$file is there already"
        else
            npm publish "./$file" --loglevel=warn ||
                die "cannot publish $file; for npm's set-up, see client/package/PUBLISHING.md"
        fi
    done
}

# The wheel and the gem without programs go last. If they went first, a Linux user could get them
# before those with programs are there.
step_pypi() {
    twine upload --non-interactive --skip-existing ./*linux*.whl ./*-any.whl
}

step_rubygems() {
    for file in muster-jobs-*-linux.gem "muster-jobs-$version.gem"; do
        platform=$(basename "$file" .gem | cut -d - -f 4-)
        rm -rf fetched && mkdir fetched
        (cd fetched && gem fetch muster-jobs -v "$version" --platform "${platform:-ruby}") \
            >/dev/null 2>&1 || true
        if [ -e "fetched/$file" ]; then say "$file is there already"; else gem push "$file"; fi
    done
    rm -r fetched
}

# Each architecture's image was built on such a machine, and saved as image-ARCHITECTURE.tar.
step_image() {
    if docker manifest inspect "$MUSTER_IMAGE:$version" >/dev/null 2>&1; then
        say "$MUSTER_IMAGE:$version is there already"
        return
    fi
    set --
    for arch in x86_64 aarch64; do
        docker load --input "image-$arch.tar"
        docker tag muster "$MUSTER_IMAGE:$version-$arch"
        docker push "$MUSTER_IMAGE:$version-$arch"
        set -- "$@" "$MUSTER_IMAGE:$version-$arch"
    done
    for name in latest "$version"; do
        docker manifest create --amend "$MUSTER_IMAGE:$name" "$@"
        docker manifest push --purge "$MUSTER_IMAGE:$name"
    done
}

# Makes the draft public.
step_release() {
    state=$(print_release_state)
    [ "$state" = public ] || gh release edit "$tag" --draft=false
}

[ -d "${1:-}" ] || die "usage: publish.sh PACKAGES [STEP...]; the steps are: $STEPS"
cd "$1"
shift
# shellcheck disable=SC2086  # a list of words
[ $# -gt 0 ] || set -- $STEPS
for step; do
    case " $STEPS " in
    *" $step "*) say "$step" ;;
    *) die "no such step: $step; there are: $STEPS" ;;
    esac
    "step_$step"
done
