#!/bin/sh
# Gets the frameworks and runtimes that Debian 12 is too old for. Without them, tests are skipped.
# It installs nothing and needs no rights. If a download fails, it tries the rest and exits with 1.
#   build/frameworks/python/   Django 6, Sentry and more, with their Python, from conda-forge
#   build/frameworks/django5/  Django 5.2, likewise
#   build/frameworks/drivers/  Django 5.2, SQLAlchemy and PostgreSQL's drivers, likewise
#   build/frameworks/celery/   Celery 5.6.3, likewise
#   build/frameworks/runtimes/ current versions of Ruby, Node.js and Python, likewise
#   build/frameworks/rails/    Active Job 7.2 and Sidekiq 7.3: Debian 13's packages, unpacked
#   build/frameworks/cron/     sidekiq-cron for Sidekiq 6: Debian 12's packages, unpacked
# usage: frameworks.sh [--without-runtimes]
set -u
unset CDPATH
top=$(cd "$(dirname "$0")/../../.." && pwd)
# shellcheck source=tests/lib/downloads.sh
. "$top/tests/lib/downloads.sh"
frameworks=$top/build/frameworks
RAILS='ruby-activejob ruby-activesupport ruby-activemodel ruby-activerecord ruby-globalid
    ruby-concurrent ruby-i18n ruby-sidekiq ruby-redis-client ruby-connection-pool ruby-railties
    ruby-actionpack ruby-actionview ruby-actionmailer ruby-useragent ruby-rails-html-sanitizer'
PYTHON='django=6.0 pydantic=2 psycopg gevent sentry-sdk opentelemetry-sdk pytest-django gunicorn'

get_python() {
    # shellcheck disable=SC2086  # a list of words
    from_conda_forge "$1" $PYTHON
}

get_django5() {
    from_conda_forge "$1" django=5.2
}

# These have a folder of their own, because they are not built for the newest Python.
get_drivers() {
    from_conda_forge "$1" django=5.2 sqlalchemy=2 greenlet asyncpg psycopg psycopg2
}

# docs/reference/platforms.md names this version.
get_celery() {
    from_conda_forge "$1" celery=5.6.3 redis-py gevent eventlet sentry-sdk sqlalchemy pytest
}

# tests/integration/lib/runtimes.py checks these versions.
get_runtimes() {
    from_conda_forge "$1" ruby=3.4 nodejs=24 python=3.14 pytest pydantic=2
}

# Sentry for Sidekiq 7 is kept apart, since the tests of Rails use the installed one.
get_rails() {
    # shellcheck disable=SC2086  # a list of words
    unpack_from_debian_13 "$1" $RAILS ruby-sentry-ruby ruby-sentry-sidekiq && mkdir "$1/sentry" &&
        mv "$1"/usr/share/rubygems-integration/all/gems/sentry-* "$1/sentry"
}

# Debian 13 lacks it. If it were installed, Sentry would also load it beside Sidekiq 7.
get_cron() (
    mkdir "$1" && cd "$1" || return
    apt-get download ruby-sidekiq-cron ruby-fugit ruby-et-orbi ruby-raabro || return
    for archive in *.deb; do dpkg -x "$archive" . || return; done
)

# provide FOLDER NAME: fills the folder, unless this version of the script has done so already
provide() {
    folder=$frameworks/$1
    ! cmp -s "$0" "$folder/made-by" || return 0
    rm -rf "$folder"
    if said=$("get_$1" "$folder" 2>&1 </dev/null); then
        cp "$0" "$folder/made-by"
    else
        printf 'frameworks: getting %s failed with status %s, so its tests cannot run\n%s\n' \
            "$2" $? "$said" >&2
        rm -rf "$folder"
        failures=$((failures + 1))
    fi
}

failures=0
mkdir -p "$frameworks"
provide rails "Active Job 7.2"
provide cron "sidekiq-cron"
provide python "Django 6"
provide django5 "Django 5.2"
provide drivers "SQLAlchemy"
provide celery "Celery 5.6.3"
[ "$*" = --without-runtimes ] || provide runtimes "current Ruby, Node.js and Python"
[ $failures -eq 0 ]
