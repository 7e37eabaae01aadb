# A stand-in for postgres:15, for machines without a registry. It does what compose/postgres.yml uses.
FROM debian:bookworm-slim
# PostgreSQL's package links its manual pages, whose folders a slim image lacks.
RUN mkdir -p /usr/share/man/man1 /usr/share/man/man7 \
    && apt-get update && apt-get install -y --no-install-recommends postgresql-15
ENV PGDATA=/var/lib/postgresql/data PATH=/usr/lib/postgresql/15/bin:$PATH LANG=C.UTF-8
RUN install -d -o postgres -g postgres -m 700 $PGDATA
COPY --chown=postgres start.sh /
USER postgres
VOLUME $PGDATA
STOPSIGNAL SIGINT
CMD ["bash", "/start.sh"]
