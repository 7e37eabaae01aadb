# frozen_string_literal: true

module Muster
  module Sidekiq
    # Passes signals between this process and its worker, so that it does not matter which of the
    # two receives one. Sidekiq's traps stay in place. They call the application's own handlers, and
    # then write the signal's name to a pipe.
    # @api private
    class Signals
      SUPPORTED = ENV.key?("MUSTER_CHANNEL_SIGNALS") # not over TCP

      def initialize
        @received = {}
      end

      # Sidekiq traps TSTP only after the boot. Until then, the signal would suspend the process.
      def trap_during_boot
        previous = trap("TSTP") do |*number|
          @received["TSTP"] = true
          previous.call(*number) if previous.respond_to?(:call)
        end
      end

      def forward(pipe, channel)
        @channel = channel
        %w[INT TERM].each do |name|
          if channel.remote?
            trap(name, "DEFAULT")
          else
            trap_once(name)
          end
        end
        request_quiet if @received["TSTP"]

        Thread.new do
          pipe.each_line(chomp: true) { |name| handle(name) }
        end
      end

      # Runs the handlers for a signal that the worker has received, unless they have already run.
      def deliver(name)
        Process.kill(name, Process.pid) unless @received[name]
      end

      def request_quiet
        return @channel.write({ quiet: true }) if SUPPORTED

        warn "muster: this worker does not support TSTP; use `muster workers drain NAME` instead"
      end

      private

      # A TERM to every process also arrives through the worker. Forked children simply die of it.
      def trap_once(name)
        pid = Process.pid
        previous = trap(name) do |number|
          raise SignalException, number unless Process.pid == pid
          next if @received["TERM"]

          @received["TERM"] = true
          previous.call(number) if previous.respond_to?(:call)
        end
      end

      def handle(name)
        @received[name] = true unless name == "TTIN" # each one asks for new backtraces
        case name
        when "INT", "TERM" then @channel.write({ draining: true })
        when "TSTP" then request_quiet
        else ::Sidekiq::CLI.instance.handle_signal(name)
        end
      end
    end
  end
end
