# frozen_string_literal: true

require "net/http"
require_relative "http/failure"

module Muster
  # Requests to `muster web`, with a pool of connections and failover between its addresses.
  # @api private
  class HTTP
    # The time that is left for the requests of one call, in seconds.
    class Deadline
      BASE_BACKOFF = 0.025 # seconds
      MAX_DOUBLINGS = 5

      attr_reader :start, :seconds

      def self.now = Process.clock_gettime(Process::CLOCK_MONOTONIC)

      # Retries end early once the block returns true.
      def initialize(seconds, &hopeless)
        @start = Deadline.now
        @seconds = seconds
        @hopeless = hopeless
        @reserve = [seconds / 4.0, 0.25].min
        @failures = 0
      end

      def seconds_left = [@start + @seconds - Deadline.now, 0].max
      def over? = seconds_left.zero?
      def single_try? = false

      # Whether too little time is left. A request without time for its answer would end in doubt.
      def nearly_over? = seconds_left <= @reserve || @hopeless&.call

      # Counts a failure, pauses once all addresses have failed, and returns whether time is left.
      def pause_and_retry?(addresses)
        @failures += 1
        rounds, rest = @failures.divmod(addresses)
        sleep [backoff(rounds), seconds_left].min if rest.zero?
        !nearly_over?
      end

      private

      def backoff(rounds)
        doublings = [rounds, MAX_DOUBLINGS].min
        jitter = rand(0.5..1.0)
        BASE_BACKOFF * (2**doublings) * jitter
      end
    end

    # A deadline that allows one request to each address, without pauses.
    class SingleTry < Deadline
      def single_try? = true

      def pause_and_retry?(addresses)
        @failures += 1
        @failures < addresses && !nearly_over?
      end
    end

    MAX_IDLE = 2 # seconds; later, a firewall or a proxy may have dropped the connection in silence
    MIN_TIMEOUT = 0.001 # seconds
    NOT_SENT = [Errno::ECONNREFUSED, Net::OpenTimeout, SocketError].freeze
    URL = %r{\Ahttps?://[\w.:\[\]-]+(/[\w./%~-]*)?\z}

    # How often requests have gone on to the next address, which selects the current one.
    attr_accessor :failovers

    def initialize(config)
      @config = config
      @idle = {}
      @lock = Mutex.new
      @failovers = 0
      @urls = Hash.new { |known, setting| known[setting] = parse_urls(setting) }
    end

    def urls = @urls[@config.url.to_s]

    # Raises if the URL or the token is malformed.
    def check_settings
      urls # parses the setting
      check_token(@config.token)
    end

    # Makes one request, and returns what the block reads from the answer, or raises a Failure.
    # `wait` is how long the server may take on purpose.
    def request(method, path, deadline, **options, &reader)
      exchange(method, path, deadline, **options) do |response, url, http|
        parse_response_or_raise(response, url, http, &reader)
      end
    end

    # As `request`, but yields the response with any status, and its URL and connection.
    def exchange(method, path, deadline, body: nil, wait: 0, token: nil, headers: {})
      headers = common_headers(token).merge(headers)
      addresses = urls
      failovers = @failovers
      url = addresses[failovers % addresses.size]

      http = check_out(url)
      set_timeouts(http, deadline, wait, addresses.size)

      path_prefix = url[URL, 1]
      response = send_on_connection(url, http, method, "#{path_prefix}#{path}", body, headers)
      yield response, url, http
    rescue Failure => e
      @failovers = failovers + 1 if e.temporary
      raise
    end

    # As `exchange`, but returns the response, and tries the addresses in turn without a pause. Only
    # a GET is repeated if it may have arrived.
    def exchange_with_failover(method, path, deadline, **options)
      failures = 0
      begin
        exchange(method, path, deadline, **options) { |response| response }
      rescue Failure => e
        failures += 1
        safe_to_repeat = method == "GET" || e.unsent?
        retry if safe_to_repeat && failures <= urls.size && !deadline.nearly_over?
        raise
      end
    end

    private

    def parse_urls(setting)
      urls = setting.split(",").map { |url| url.strip.sub(%r{/+\z}, "") }
      return urls if urls.any? && urls.all?(URL)

      raise Error, "invalid URL in MUSTER_URL or the url setting; " \
                   "expected a URL such as #{Config::DEFAULT_URL}"
    end

    def check_token(token)
      return unless token&.b&.match?(/[^!-~]/)

      raise Error, "the API token contains whitespace or an invalid character; " \
                   "check MUSTER_API_TOKEN, MUSTER_TOKEN or the token setting"
    end

    def common_headers(token)
      token ||= @config.token
      check_token(token)

      headers = { "Content-Type" => "application/json", "Accept-Encoding" => "identity" }
      headers["Authorization"] = "Bearer #{token}" if token
      headers
    end

    # A request gets only a share of the time, so that a silent server leaves some for the others,
    # and a dead reused connection leaves some for a new one.
    def set_timeouts(http, deadline, wait, address_count)
      may_reconnect = http.started? && !deadline.single_try?
      min_shares = may_reconnect ? 2 : 1
      shares = [address_count, min_shares].max
      share = (deadline.seconds_left - wait) / shares
      timeout = [wait + share, MIN_TIMEOUT].max

      http.open_timeout = timeout
      http.read_timeout = timeout
      http.write_timeout = timeout
    end

    def send_on_connection(url, http, *request)
      http.start unless http.started?
      response = http.send_request(*request)
      check_in(url, http)
      response
    rescue SystemCallError, IOError, SocketError, Timeout::Error, Net::ProtocolError,
           Net::HTTPBadResponse, Net::HTTPHeaderSyntaxError, OpenSSL::SSL::SSLError => e
      raise if e.instance_of?(Timeout::Error) # from the application's Timeout.timeout

      close_idle_connections(url) # they may be dead, too
      raise unreachable_failure(url, http, e)
    end

    def check_out(url)
      idle = @lock.synchronize { @idle[url]&.pop }
      idle || new_connection(url)
    end

    def check_in(url, http)
      @lock.synchronize do
        @idle[url] ||= []
        @idle[url] << http
      end
    end

    def close_idle_connections(url)
      connections = @lock.synchronize { @idle.delete(url) }
      connections&.each(&:finish)
    end

    def new_connection(url)
      uri = URI(url)
      http = Net::HTTP.new(uri.hostname, uri.port)
      http.use_ssl = uri.scheme == "https"
      http.max_retries = 0
      http.keep_alive_timeout = MAX_IDLE
      http
    end

    def format_url_with_proxy(url, http)
      return url unless http.proxy?

      "#{url} via http_proxy #{http.proxy_address}:#{http.proxy_port}"
    end

    def unreachable_failure(url, http, error)
      program = Muster.sidekiq ? "muster" : "`muster dev`"
      hint = "; start #{program}, or set MUSTER_URL" if url == Config::DEFAULT_URL
      message = "no response from #{format_url_with_proxy(url, http)} (#{error.message})#{hint}"

      in_doubt = http.started? && NOT_SENT.none? { |type| error.is_a?(type) }
      Failure.new(message, code: "unreachable", temporary: true, in_doubt:)
    end

    def parse_response_or_raise(response, url, http)
      status = response.code.to_i
      text = String.new(response.body.to_s, encoding: Encoding::UTF_8)
      raise parse_error(text, status) unless status.between?(200, 299)

      answer = yield(text, response.content_type)
      raise bad_answer_failure(url, http, status) unless answer

      answer
    rescue JSON::ParserError, NoMatchingPatternError
      raise bad_answer_failure(url, http, status)
    end

    def parse_error(text, status)
      problem = JSON.parse(text, symbolize_names: true)
      problem => { code: String => code, detail: String => detail }
      Failure.from_error(code, detail, status:)
    end

    def bad_answer_failure(url, http, status)
      Failure.bad_answer(format_url_with_proxy(url, http), status)
    end
  end
end
