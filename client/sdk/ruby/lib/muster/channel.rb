# frozen_string_literal: true

require "socket"

module Muster
  # The connection to muster-worker: lines of JSON on a socket. See docs/channel.md.
  class Channel
    def initialize(hello)
      # Programs that a job starts must not take the channel for theirs.
      address = ENV.delete("MUSTER_CHANNEL")
      @socket = connect(address, ENV.delete("MUSTER_CHANNEL_SOCKET")).binmode
      @socket.close_on_exec = true
      @lock = Mutex.new
      token = ENV.fetch("MUSTER_CHANNEL_TOKEN", nil) if remote?
      write({ **hello, token: }.compact)
      @unsent = Queue.new
      Thread.new { loop { send_unsent } }.abort_on_exception = true
    end

    def remote? = @socket.is_a?(TCPSocket)

    # Yields each message until the channel closes.
    def each
      rest = String.new
      part = String.new
      while read_into(part)
        rest << part
        next unless part.include?("\n")

        *lines, rest = rest.split("\n", -1)
        lines.each { yield JSON.parse(_1.force_encoding(Encoding::UTF_8)) unless _1.strip.empty? }
      end
    end

    # Sends at once, since the job may go on to block or crash the process.
    def write(message) = transmit("#{JSON.generate(message)}\n")

    # Messages that are ready together share a system call. `more` says that others are to follow.
    # With it, this takes no lock, and may be called in a signal handler.
    def write_soon(message, more:)
      more || !@unsent.empty? ? @unsent << "#{JSON.generate(message)}\n" : write(message)
    end

    private

    def connect(address, socket_name)
      case address
      when /\A\d+\z/
        inherited = socket_name.nil? || File.socket?("/proc/self/fd/#{address}")
        inherited ? UNIXSocket.for_fd(address.to_i) : UNIXSocket.new("\0#{socket_name}")
      when %r{\Atcp://\[?(.+?)\]?:(\d+)\z}
        TCPSocket.new(*Regexp.last_match.captures).tap { _1.setsockopt(:TCP, :NODELAY, true) }
      when nil then raise Error, "there is no worker; start this with `muster work FILE`"
      else raise Error, "MUSTER_CHANNEL is #{address.inspect}; use tcp://HOST:PORT"
      end
    rescue SystemCallError, SocketError => e
      raise Error.new("no connection to the worker: #{e.message}", code: "unreachable")
    end

    # Reads much more than each_line's 8 KiB, since every read lets another thread take over.
    def read_into(buffer)
      @socket.readpartial(1 << 18, buffer)
    rescue EOFError, Errno::ECONNRESET
      nil
    end

    def send_unsent
      lines = [@unsent.pop]
      lines << @unsent.pop until @unsent.empty?
      transmit(lines.join)
    end

    def transmit(text)
      @lock.synchronize { @socket.write(text) }
    rescue Errno::EPIPE, Errno::ECONNRESET
      nil # the reader sees it too, and ends the process
    end
  end
end
