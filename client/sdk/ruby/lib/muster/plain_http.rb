# frozen_string_literal: true

require "net/http"

module Muster
  # What HTTP uses of Net::HTTP, for connections without TLS or a proxy. Net::HTTP would nearly
  # double the processor time of a submit.
  class PlainHTTP
    Response = Struct.new(:code, :body)

    attr_accessor :open_timeout, :read_timeout, :write_timeout

    # What has wrapped Net::HTTP, to trace or to stub requests, is to see ours too.
    def self.replaces?(http)
      original = %i[request send_request].uniq { http.method(_1).source_location&.first }.size == 1
      original && !http.use_ssl? && !http.proxy?
    end

    def initialize(uri, keep_alive_timeout)
      @uri = uri
      @host = "#{uri.host}:#{uri.port}"
      @keep_alive_timeout = keep_alive_timeout
    end

    def started? = !@io.nil?

    def start
      @io&.close
      @io = nil
      socket = Socket.tcp(@uri.hostname, @uri.port, connect_timeout: open_timeout)
      socket.setsockopt(:TCP, :NODELAY, true)
      @io = Net::BufferedIO.new(socket)
      @usable_until = Float::INFINITY
    end

    def send_request(method, path, body, headers)
      start if now > @usable_until || @io.io.wait_readable(0) # the server has closed it
      @usable_until = 0
      @io.read_timeout = read_timeout
      @io.write_timeout = write_timeout
      text = "#{method} #{path} HTTP/1.1\r\nHost: #{@host}\r\n"
      headers.each { |name, value| text << "#{name}: #{value}\r\n" }
      @io.write(body ? "#{text}Content-Length: #{body.bytesize}\r\n\r\n#{body}" : "#{text}\r\n")
      read_response
    ensure
      @io&.close if @usable_until&.zero?
    end

    private

    def now = Process.clock_gettime(Process::CLOCK_MONOTONIC)

    def read_response
      raise Net::HTTPBadResponse, "not HTTP" unless @io.read(5) == "HTTP/"

      head = @io.readuntil("\r\n\r\n").downcase
      code = head[/\A1\.[01] (\d{3})\b/, 1] || raise(Net::HTTPBadResponse, "no status")
      return read_response if code.start_with?("1")

      body = read_body(head, code)
      closes = !body || head.match?(/\A1\.0|^connection:.*close/)
      @usable_until = now + @keep_alive_timeout unless closes
      Response.new(code, body || @io.read_all)
    end

    # Returns nil if only the end of the connection ends it.
    def read_body(head, code)
      return "" if code in "204" | "304"
      return read_chunks if head.match?(/^transfer-encoding:.*chunked/)

      head[/^content-length:[ \t]*(\d+)/, 1]&.then { @io.read(_1.to_i) }
    end

    def read_chunks
      body = "".b
      loop do
        size = @io.readline[/\A\h+/]&.hex || raise(Net::HTTPBadResponse, "a chunk has no size")
        break if size.zero?

        @io.read(size, body)
        @io.readline
      end
      nil until @io.readline.empty? # trailers
      body
    end
  end
end
