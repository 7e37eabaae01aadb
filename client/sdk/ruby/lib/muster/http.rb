# frozen_string_literal: true

require "net/http"
require_relative "http/failure"

module Muster
  # Requests to `muster web`, with a pool of connections and failover between its addresses.
  class HTTP
    # The time that is left for the requests of one call, in seconds.
    class Deadline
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
        sleep [0.025 * (2**[rounds, 5].min) * rand(0.5..1.0), seconds_left].min if rest.zero?
        !nearly_over?
      end
    end

    # A deadline that allows one request to each address, without pauses.
    class SingleTry < Deadline
      def single_try? = true
      def pause_and_retry?(addresses) = (@failures += 1) < addresses && !nearly_over?
    end

    MAX_IDLE = 2 # seconds; later, a firewall or a proxy may have dropped the connection in silence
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
    def check_settings = urls && check_token(@config.token)

    # Makes one request, and returns what the block reads from the answer, or raises a Failure.
    # `wait` is how long the server may take on purpose.
    def request(method, path, deadline, **options, &reader)
      exchange(method, path, deadline, **options) do |*answer|
        parse_response_or_raise(*answer, &reader)
      end
    end

    # As `request`, but yields the response with any status, and its URL and connection.
    def exchange(method, path, deadline, body: nil, wait: 0, token: nil, headers: {})
      headers = common_headers(token).merge(headers)
      all = urls
      failovers = @failovers
      url = all[failovers % all.size]
      http = @lock.synchronize { @idle[url]&.pop } || new_connection(url)
      # The time is shared, so that a silent server leaves some for the others, and a dead reused
      # connection leaves some for a new one.
      shares = [all.size, http.started? && !deadline.single_try? ? 2 : 1].max
      timeout = [wait + ((deadline.seconds_left - wait) / shares), 0.001].max
      http.open_timeout = http.read_timeout = http.write_timeout = timeout
      yield send_on_connection(url, http, method, "#{url[URL, 1]}#{path}", body, headers), url, http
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
        retry if (method == "GET" || e.unsent?) && failures <= urls.size && !deadline.nearly_over?
        raise
      end
    end

    private

    def parse_urls(setting)
      urls = setting.split(",").map { _1.strip.sub(%r{/+\z}, "") }
      return urls if urls.any? && urls.all?(URL)

      raise Error, "MUSTER_URL or url is no address; use one such as #{Config::DEFAULT_URL}"
    end

    def check_token(token)
      return unless token&.b&.match?(/[^!-~]/)

      raise Error, "MUSTER_API_TOKEN, MUSTER_TOKEN or token has a character that no token has"
    end

    def common_headers(token)
      check_token(token ||= @config.token)
      { "Content-Type" => "application/json", "Accept-Encoding" => "identity",
        "Authorization" => token && "Bearer #{token}" }.compact
    end

    def send_on_connection(url, http, *request)
      http.start unless http.started?
      response = http.send_request(*request)
      @lock.synchronize { (@idle[url] ||= []) << http }
      response
    rescue SystemCallError, IOError, SocketError, Timeout::Error, Net::ProtocolError,
           Net::HTTPBadResponse, Net::HTTPHeaderSyntaxError, OpenSSL::SSL::SSLError => e
      raise if e.instance_of?(Timeout::Error) # from the application's Timeout.timeout

      @lock.synchronize { @idle.delete(url) }&.each(&:finish) # they may be dead, too
      raise unreachable_failure(url, http, e)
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
      http.proxy? ? "#{url} through the http_proxy #{http.proxy_address}:#{http.proxy_port}" : url
    end

    def unreachable_failure(url, http, error)
      program = Muster.sidekiq ? "muster" : "`muster dev`"
      hint = "; start #{program}, or set MUSTER_URL" if url == Config::DEFAULT_URL
      Failure.new("no answer from #{format_url_with_proxy(url, http)} (#{error.message})#{hint}",
                  code: "unreachable", temporary: true,
                  in_doubt: http.started? && NOT_SENT.none? { error.is_a?(_1) })
    end

    def parse_response_or_raise(response, url, http)
      status = response.code.to_i
      text = String.new(response.body.to_s, encoding: Encoding::UTF_8)
      if status in 200..299
        return yield(text, response.content_type) || raise(bad_answer_failure(url, http, status))
      end

      JSON.parse(text, symbolize_names: true) => { code: String => code, detail: String => detail }
      raise Failure.from_error(code, detail, status:)
    rescue JSON::ParserError, NoMatchingPatternError
      raise bad_answer_failure(url, http, status)
    end

    def bad_answer_failure(url, http, status)
      Failure.bad_answer(format_url_with_proxy(url, http), status)
    end
  end
end
