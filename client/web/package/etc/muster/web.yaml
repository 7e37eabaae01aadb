# Settings for muster-web; see "muster web" in muster(1). Commented-out lines show default values
# or examples. Start the service with systemctl enable --now muster-web

# Without tokens, the server admits only its own user, root and the group muster, on this host.
#listen: 127.0.0.1:7680

# The broker's frontend, or a list of frontends for several brokers.
#broker: tcp://127.0.0.1:7670
# If the broker requires keys, set this service's secret key (admin role; chown muster-web) and the
# broker's public key.
#key: /etc/muster/web.key
#server-key: /etc/muster/broker.pub

# The access token file. Create it with install -o muster-web -m 600 /dev/null /etc/muster/tokens
# Add a token with muster web token NAME --role ROLE --tokens /etc/muster/tokens
# Then run systemctl reload muster-web
#tokens: /etc/muster/tokens
# The URL that browsers use when the server is behind a proxy.
#public-url: https://jobs.example.org
# The path prefix of incoming requests, if the proxy does not strip it.
#base-path: /muster
# Show [hidden] instead of the values of these keys in args and results.
#hide: password,token
# How long the watch token of a submitted job is valid.
#watch-time: 24h

# How long to wait for a broker to respond, and how long a large request body waits for its turn.
#timeout: 5s
# Maximum size of a request body, or of one line of a bulk submit. By default, it is four times the
# broker's max-payload, from 4MiB to 128MiB.
#max-body: 16MiB
# Maximum number of connections, and how long a connection may be idle.
#max-connections: 10000
#idle-timeout: 60s
# Memory used to buffer recent events for slow or reconnecting clients.
#events-memory: 4MiB
# Where queue history is stored. Default: the service's own directory.
#data: /var/lib/muster-web

# Used only by muster up.
#only-health: false
#only-check: false
#fd: 0
