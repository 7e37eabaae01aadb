# frozen_string_literal: true

require "rbconfig"
require "shellwords"
require_relative "dev_sources"
require_relative "errors"
require_relative "programs"

module Muster
  # The gem's `muster` command. It runs dev, up, work and handle for an application, and passes all
  # else to the compiled program. It leaves the loading of the library to the application.
  # @api private
  module CLI
    ROOT = File.expand_path("../..", __dir__)
    RAILS = "config/environment.rb"
    SOURCES = "{*,{app,config,lib}/**/*}.rb"
    UNAVAILABLE = 69 # as in sysexits.h
    USAGE = <<~TEXT.freeze
      With a Ruby file that loads the jobs (default: #{RAILS}):
        muster dev [FILE] [options]    run everything, and reload the jobs when a file is saved
        muster up [FILE] [options]     run everything as one service
        muster work [FILE] [options]   run only a worker, with the options of muster-worker
        muster handle [FILE]           run only the handlers, as the command of muster-worker --app
      Instead of FILE, the first three take a command after their options: -- bundle exec sidekiq

    TEXT

    class << self
      def start(words)
        case words
        in ["handle", "--help"] then $stdout.write(USAGE)
        in ["handle", *rest] then run_handlers(rest)
        in [] | ["help" | "--help"] | ["dev" | "up", "--help"]
          print_usage_and_exec("muster", *words)
        in ["work", "--help"] then print_usage_and_exec("muster-worker", "--help")
        in ["dev" | "up" | "work" => command, *rest] unless rest.include?("--")
          launch_application(command, rest)
        in ["work", *rest] then rest.index("--").then { exec_worker(rest[..._1], rest[_1 + 1..]) }
        else Programs.run("muster", *words)
        end
      rescue Error => e
        $stderr.write("muster: #{error_location_in_app(e)}#{e.message}\n")
        exit(e.code == "unreachable" ? UNAVAILABLE : 1)
      end

      private

      # The application's file and line that caused the error, such as by a misspelled option.
      def error_location_in_app(error)
        called = error.backtrace.take_while { !_1.start_with?(__FILE__) } # without Bundler's lines
        line = called.find { _1.start_with?("/") && !_1.start_with?("#{ROOT}/") }
        line&.sub(/:in .*/, ": ")
      end

      def print_usage_and_exec(...)
        $stdout.write(USAGE)
        $stdout.flush
        Programs.run(...)
      end

      # Loads the application and runs its jobs, in the process that muster-worker starts.
      def run_handlers(words)
        file, options = split_file_from_options(words)
        raise Error, "handle takes only a file; give options to muster-worker" if options.any?

        check_under_worker
        $stdout.sync = true
        DevSources.track
        require File.expand_path(file)
        require_relative "../muster"
        Muster.work
      rescue SyntaxError => e
        DevSources.add_broken(e)
        raise
      end

      def check_under_worker
        return if ENV.key?("MUSTER_CHANNEL")

        raise Error, "not running under a worker; use `muster handle` as the command of " \
                     "`muster-worker --app`, or run `muster work` instead"
      end

      def split_file_from_options(words)
        file = words.find { _1.end_with?(".rb") } || RAILS
        return [file, words - [file]] if File.file?(file)

        raise Error, "file #{file} not found; specify the file that loads your jobs"
      end

      def launch_application(command, words)
        file, options = split_file_from_options(words)
        app = [RbConfig.ruby, "#{ROOT}/exe/muster", "handle", file]
        remote = ENV.fetch("MUSTER_CHANNEL", "").match?(/\Atcp:/)
        return run_with_reload(app) if command == "dev" && remote
        return Programs.run("muster", command, *options, "--", *app) unless command == "work"

        exec_worker(options, app)
      end

      def exec_worker(options, app)
        raise Error, "expected a command after --, for example: bundle exec sidekiq" if app.empty?

        Programs.run("muster-worker", *options, "--app", "exec #{app.shelljoin}")
      end

      # Runs the handlers for a muster in a container, and starts them anew when a file changes. The
      # worker ends the old process when the new one connects.
      def run_with_reload(app)
        seen = child = nil
        loop do
          sources = Dir.glob(SOURCES).map { [_1, File.exist?(_1) && File.mtime(_1)] }
          child = Process.detach(spawn(*app)) if sources != seen || restartable_exit?(child)
          seen = sources
          sleep 1
        end
      rescue SignalException
        Process.kill(:TERM, child.pid) if child&.alive?
      end

      # Whether the child should be restarted. Status 1 is an error that needs an edit first.
      def restartable_exit?(child) = !child.alive? && child.value.exitstatus != 1
    end
  end
end
