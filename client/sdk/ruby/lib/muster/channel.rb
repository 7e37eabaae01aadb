# frozen_string_literal: true

require "socket"
require_relative "fair_lock"

module Muster
  # The connection to muster-worker: lines of JSON on a socket. See proto/CHANNEL.md.
  # @api private
  class Channel
    def initialize(hello)
      # The variables are removed, so that programs that a job starts do not use this channel.
      address = ENV.delete("MUSTER_CHANNEL")
      @socket = connect(address, ENV.delete("MUSTER_CHANNEL_SOCKET")).binmode
      @socket.close_on_exec = true
      @lock = FairLock.new
      token = ENV.fetch("MUSTER_CHANNEL_TOKEN", nil) if remote?
      write({ **hello, token: }.compact)
      @unsent = Queue.new
      writer = Thread.new { loop { write_queued_lines } }
      writer.abort_on_exception = true
    end

    def remote? = @socket.is_a?(TCPSocket)

    # Yields each line until the channel closes.
    def each
      rest = String.new
      part = String.new
      while read_into(part)
        rest << part
        next unless part.include?("\n")

        *lines, rest = rest.split("\n", -1)
        lines.each { yield _1.force_encoding(Encoding::UTF_8) unless _1.strip.empty? }
      end
    end

    # Sends a message at once, since the job may go on to block or crash the process.
    def write(message) = write_to_socket("#{JSON.generate(message)}\n")

    # Sends a message, together with others that are ready, to save system calls. `more` says that
    # others will follow; the call then takes no lock, and is safe in a signal handler.
    def write_batched(message, more:)
      if more || !@unsent.empty?
        @unsent << "#{JSON.generate(message)}\n"
      else
        write(message)
      end
    end

    private

    def connect(address, socket_name)
      case address
      when /\A\d+\z/
        inherited = socket_name.nil? || File.socket?("/proc/self/fd/#{address}")
        inherited ? UNIXSocket.for_fd(address.to_i) : UNIXSocket.new("\0#{socket_name}")
      when %r{\Atcp://\[?(.+?)\]?:(\d+)\z}
        TCPSocket.new(*Regexp.last_match.captures).tap { _1.setsockopt(:TCP, :NODELAY, true) }
      when nil
        raise Error, "not running under a worker; start this process with `muster work FILE`"
      else raise Error, "MUSTER_CHANNEL must have the form tcp://HOST:PORT, got #{address.inspect}"
      end
    rescue SystemCallError, SocketError => e
      raise Error.new("connection to the worker failed: #{e.message}", code: "unreachable")
    end

    # Reads much more than each_line's 8 KiB, since every read lets another thread take over.
    def read_into(buffer)
      @socket.readpartial(1 << 18, buffer)
    rescue EOFError, Errno::ECONNRESET
      nil
    end

    def write_queued_lines
      lines = [@unsent.pop]
      lines << @unsent.pop until @unsent.empty?
      write_to_socket(lines.join)
    end

    def write_to_socket(text)
      @lock.synchronize { @socket.write(text) }
    rescue Errno::EPIPE, Errno::ECONNRESET
      nil # the reading thread also sees the closed socket, and ends the process
    end
  end
end
