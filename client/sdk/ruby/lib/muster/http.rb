# frozen_string_literal: true

require "net/http"

module Muster
  # Requests to `muster web`, on connections that are kept.
  class HTTP
    # A request has failed. If `unsure`, it may have had its effect all the same.
    class Failure < Error
      PERMANENT = %w[invalid too_big denied key_conflict too_many_lanes].freeze
      # muster says this of one request, and a SubmitError of all tries together.
      FATE = /\Athe job was not stored: |; the job (was not|may have been) stored.*/

      attr_reader :temporary, :unsure

      def self.reported(code, message, temporary: !PERMANENT.include?(code))
        new(message.sub(FATE, ""), code:, temporary:, unsure: code == "timeout")
      end

      def initialize(message, code:, temporary:, unsure:)
        super(message, code:)
        @temporary = temporary
        @unsure = unsure
      end
    end

    # The time that is left for the requests of one call, in seconds.
    class Deadline
      def initialize(seconds)
        @end = now + seconds
        @reserve = [seconds / 4.0, 0.25].min
        @failures = 0
      end

      def left = [@end - now, 0].max

      # A request without time for its answer would only leave its outcome in doubt.
      def over? = left <= @reserve

      # Counts a failure, and pauses once all addresses have failed.
      def retry?(addresses)
        rounds, rest = (@failures += 1).divmod(addresses)
        sleep [0.025 * (2**[rounds, 5].min) * rand(0.5..1.0), left].min if rest.zero?
        !over?
      end

      private

      def now = Process.clock_gettime(Process::CLOCK_MONOTONIC)
    end

    NOT_SENT = [Errno::ECONNREFUSED, Net::OpenTimeout, SocketError].freeze
    URL = %r{\Ahttps?://[\w.:\[\]-]+(/[\w./%~-]*)?\z}

    def initialize(config)
      @config = config
      @idle = {}
      @lock = Mutex.new
      @failovers = 0
      @urls = Hash.new { |known, setting| known[setting] = parse_urls(setting) }
    end

    def urls = @urls[@config.url.to_s]

    # Raises if the URL or the token is malformed.
    def check_settings = urls && headers

    # Makes one request, and returns what the block reads from the answer, or raises a Failure.
    # `wait` is how long the server may take on purpose.
    def request(method, path, deadline, body: nil, wait: 0, &reader)
      all = urls
      url = all[(failovers = @failovers) % all.size]
      # A silent server must leave time for the others.
      timeout = [wait + ((deadline.left - wait) / all.size), 0.001].max
      read(url, transmit(url, method, path, body, timeout), &reader)
    rescue Failure => e
      @failovers = failovers + 1 if e.temporary
      raise
    end

    private

    def parse_urls(setting)
      urls = setting.split(",").map { _1.strip.sub(%r{/+\z}, "") }
      return urls if urls.any? && urls.all?(URL)

      raise Error, "MUSTER_URL or url is no address; use one such as #{Config::DEFAULT_URL}"
    end

    def headers
      token = @config.token
      raise Error, "MUSTER_TOKEN or token has a character that no token has" if token&.b =~ /[^!-~]/

      { "Content-Type" => "application/json", "Accept-Encoding" => "identity",
        "Authorization" => token && "Bearer #{token}" }.compact
    end

    def transmit(url, method, path, body, timeout)
      http, base = @lock.synchronize { @idle[url]&.pop } || connection(url)
      http.open_timeout = http.read_timeout = http.write_timeout = timeout
      http.start unless http.started?
      response = http.send_request(method, base + path, body, headers)
      @lock.synchronize { (@idle[url] ||= []) << [http, base] }
      response
    rescue SystemCallError, IOError, SocketError, Timeout::Error, Net::ProtocolError,
           Net::HTTPBadResponse, Net::HTTPHeaderSyntaxError, OpenSSL::SSL::SSLError => e
      raise if e.instance_of?(Timeout::Error) # the application's own

      raise unreachable(url, e, http.started?)
    end

    def connection(url)
      uri = URI(url)
      http = Net::HTTP.new(uri.hostname, uri.port)
      http.use_ssl = uri.scheme == "https"
      http.max_retries = 0
      http.keep_alive_timeout = 30
      [http, uri.path]
    end

    def unreachable(url, error, connected)
      hint = "; start `muster dev`, or set MUSTER_URL" if url == Config::DEFAULT_URL
      Failure.new("no answer from #{url} (#{error.message})#{hint}",
                  code: "unreachable", temporary: true,
                  unsure: connected && NOT_SENT.none? { error.is_a?(_1) })
    end

    def read(url, response)
      status = response.code.to_i
      text = String.new(response.body.to_s, encoding: Encoding::UTF_8)
      return yield(text) || raise(foreign(url, status)) if status in 200..299

      JSON.parse(text, symbolize_names: true) => { code: String => code, detail: String => detail }
      raise Failure.reported(code, detail, temporary: status >= 500)
    rescue JSON::ParserError, NoMatchingPatternError
      raise foreign(url, status)
    end

    def foreign(url, status)
      unsure = !status.between?(300, 499)
      Failure.new("#{url} answered with status #{status}, but not as muster web does",
                  code: "bad_answer", temporary: unsure || [408, 429].include?(status), unsure:)
    end
  end
end
