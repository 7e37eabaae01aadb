# frozen_string_literal: true

require "rbconfig"

module Muster
  # Tells `muster dev` which files the application loads, so that it also watches those outside of
  # its folder, such as path gems and engines.
  module DevSources
    LIST = ENV.fetch("MUSTER_DEV_SOURCES", "")
    RUBY_FOLDERS = RbConfig::CONFIG.values_at("rubylibprefix", "rubyarchprefix", "sitedir",
                                              "vendordir").compact.reject(&:empty?).freeze

    class << self
      # Whether this process runs under `muster dev`, which has named a file for the list.
      def wanted? = !LIST.empty?

      # Lists the files that are loaded, and from now on each one before it runs.
      def track
        return if !wanted? || @trace

        append_to_list($LOADED_FEATURES)
        @trace = TracePoint.new(:script_compiled) do |event|
          append_to_list([event.instruction_sequence.absolute_path]) unless event.eval_script
        end
        @trace.enable(target_thread: nil)
      end

      # Lists the file of a syntax error, which `track` misses because it never runs.
      def add_broken(error) = append_to_list(error.message.scan(%r{^(/.+?):\d+:}).flatten)

      private

      def append_to_list(paths)
        installed = [*RUBY_FOLDERS, *(Gem.path if defined?(Gem))].map { "#{_1}/" }
        own = paths.compact.select { _1.start_with?("/") && !_1.start_with?(*installed) }
        File.write(LIST, "#{own.join("\n")}\n", mode: "a") if wanted? && own.any?
      rescue SystemCallError
        nil # `muster dev` has ended
      end
    end
  end
end
