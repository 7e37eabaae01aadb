# frozen_string_literal: true

require_relative "spool/background"
require_relative "spool/blocked_lines"
require_relative "spool/exit_wait"
require_relative "spool/folder"
require_relative "spool/line"
require_relative "spool/lock"
require_relative "spool/log"
require_relative "spool/pass"
require_relative "spool/sender"
require_relative "spool/syncer"

module Muster
  # Keeps the submits that muster cannot take as files, for later delivery. See docs/outages.md.
  # @api private
  class Spool
    TRY = 1 # seconds that muster gets before a job is spooled
    BEHIND = Error.new("if sent now, this job could overtake jobs still in the spool; " \
                       "enable spooling for it, " \
                       "or retry after they have been delivered", code: "spool_behind")

    attr_reader :folder

    def initialize(client, config)
      @client = client
      @log = Log.new(config.spool_dir)
      @folder = Folder.new(config, @log)
      @background = Background.new(client, @folder, @log)
    end

    def submit(submissions)
      start = Folder.now
      @background.note_submit

      Submission.map_runs(submissions, :spool) do |part|
        mode = part.first.spool
        entries = part.map { |submission| @client.build_entry(submission, lasting_key: mode) }
        case mode
        when :always then write(entries, start, sync: @background.syncs_overdue?)
        when true then try_then_write(entries, start)
        else send_without_spool(entries)
        end
        entries.map(&:outcome)
      end
    end

    private

    def try_then_write(entries, start)
      failure = @client.try_once(entries) unless must_spool?(entries)

      unsent = entries.select(&:may_spool?)
      write(unsent, start, sync: true) if unsent.any?
      return unless failure

      has_spooled = unsent.map(&:outcome).any?(Spooled)
      @background.begin_outage(failure) if has_spooled
    end

    # Jobs go straight to the spool during an outage, or if they must not overtake those in it.
    def must_spool?(entries)
      return true if @background.spooling?

      entries.any?(&:follows?) && @folder.files?
    end

    def write(entries, start, sync:)
      entries.each { |entry| entry.outcome = @client.find_refusal(entry.submission) }
      accepted = entries.reject(&:outcome)
      Outbox.requests(accepted).each { |part| write_file(part, start, sync) }
    rescue SystemCallError, Folder::Full => e
      @log.cannot_take(e)
      send_without_spool(entries.reject(&:outcome))
    end

    def write_file(entries, start, sync)
      text = entries.map { |entry| "#{entry.line}\n" }.join
      name = @folder.add(text, start, sync:) do
        # From here on the jobs keep their keys, even if the folder's sync fails.
        entries.each { |entry| entry.doubts += 1 }
      end

      entries.each { |entry| entry.outcome = Spooled.new(idempotency_key: entry.key) }
      @background.track(name, synced: sync)
    end

    def send_without_spool(entries)
      followers = entries.select(&:follows?)
      if followers.any?
        now = Folder.now
        caught_up = @background.hurry_until { !@folder.files?(before: now) }
        followers.each { |entry| entry.fail_unless_settled(BEHIND) } unless caught_up
      end

      @client.deliver(entries.reject(&:outcome))
    end
  end
end
