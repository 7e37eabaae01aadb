# Settings of muster-web; see muster(1), "muster web". Lines that are commented out show the defaults,
# or examples. Start it with systemctl enable --now muster-web

# Without tokens, it can only serve this machine, and everybody on it has full access.
#listen: 127.0.0.1:7680

# The broker's frontend, or a list of several.
#broker: tcp://127.0.0.1:7670
# If the broker requires keys: the secret key of muster-web (role admin; chown muster-web), and the
# broker's public key.
#key: /etc/muster/web.key
#server-key: /etc/muster/broker.pub

# The file of access tokens. Create it with install -o muster-web -m 600 /dev/null /etc/muster/tokens
# Add a token with muster web token NAME --role ROLE --tokens /etc/muster/tokens
# Then run systemctl reload muster-web
#tokens: /etc/muster/tokens
# The address for browsers, if there is a proxy.
#public-url: https://jobs.example.org
# What the paths of requests begin with, if the proxy does not remove it.
#base-path: /muster
# Show [hidden] instead of the values of these keys in args and results.
#hide: password,token
# How long the watch token of a submitted job is valid.
#watch-time: 24h

# How long to wait for a broker's answer.
#timeout: 5s
# Largest body of a request. Bulk submits have no limit.
#max-body: 4MiB
# Maximum number of connections, and how long one may be idle.
#max-connections: 10000
#idle-timeout: 60s
# Memory for recent events, for readers that are slow or reconnect.
#events-memory: 4MiB
# Where the history of the queues is kept. Default: the service's own directory.
#data: /var/lib/muster-web

# Only muster up sets these, for its standby.
#only-health: false
#fd: 0
