# frozen_string_literal: true

require "socket"

module Muster
  module Sidekiq
    # After a crash, muster reruns jobs in extra processes beside the main one. Only those load this
    # file. Their jobs may depend on what :startup sets up and :shutdown flushes, so both events
    # fire. But the same hooks often manage the host's liveness check, which must stay intact.
    # @api private
    module ExtraProcess
      STARTED_AT = Time.now
      SPARE_ADDRESS = ["127.0.0.1", 0].freeze

      # A server, such as one for health checks, gets a free local port instead of the one that it
      # asks for. The main process either holds that port or will need it after the next crash.
      module SpareTCPPort
        def initialize(*address)
          if ExtraProcess.needs_spare_port?(address.last)
            super(*SPARE_ADDRESS)
          else
            super
          end
        end
      end

      # Does the same for servers that bind a plain socket, as WEBrick does.
      module SpareSocketPort
        def bind(sockaddr)
          address = sockaddr.is_a?(Addrinfo) ? sockaddr : Addrinfo.new(sockaddr)
          return super unless address.ip? && ExtraProcess.needs_spare_port?(address.ip_port)

          loopback = address.ipv6? ? "::1" : "127.0.0.1"
          super(Addrinfo.ip(loopback))
        end
      end

      # Keeps hooks from deleting the file that a probe looks for. FileUtils and Pathname also
      # call these methods.
      module KeepHostFiles
        def delete(*paths)
          own_files = paths.reject { |path| ExtraProcess.host_file?(path) }
          super(*own_files)
        end

        def unlink(*paths) = delete(*paths)
      end

      # Prepares the hooks for the end of this process, which is not the end of its host.
      module Drain
        private

        def drain
          ExtraProcess.protect_host(idle: idle?) unless draining?
          super
        end
      end

      class << self
        def needs_spare_port?(port) = !Muster.current_run && port.to_i.positive?

        def host_file?(path)
          !Muster.current_run && File.birthtime(path) < STARTED_AT
        rescue NotImplementedError # the file system does not record when a file was created
          true
        end

        # The :quiet hooks are needed only if there are jobs that they might tell to stop.
        def protect_host(idle:)
          events = Sidekiq.settings[:lifecycle_events]
          events[:quiet].clear if idle
          %i[quiet shutdown].each do |event|
            events[event].reject! { |hook| unregisters_host?(hook) }
          end

          File.singleton_class.prepend(KeepHostFiles)
        end

        private

        def unregisters_host?(hook)
          file, _line = hook.source_location
          file&.end_with?("/sidekiq_alive.rb")
        end
      end

      TCPServer.prepend(SpareTCPPort)
      Socket.prepend(SpareSocketPort)
      Server.prepend(Drain)
    end
  end
end
