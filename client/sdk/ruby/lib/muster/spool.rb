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

module Muster
  # Keeps the submits that muster cannot take as files, for later delivery. See docs/outages.md.
  class Spool
    TRY = 1 # seconds that muster gets before a job is spooled
    BEHIND = Error.new("it could overtake jobs that are still in the spool; let it spool too, or " \
                       "submit it again later", code: "spool_behind")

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
        entries = part.map { @client.build_entry(_1, lasting_key: mode) }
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
      behind = @background.spooling? || (entries.any?(&:follows?) && @folder.files?)
      failure = @client.try_once(entries) unless behind
      unsent = entries.select(&:may_spool?)
      write(unsent, start, sync: true) if unsent.any?
      @background.begin_outage(failure) if failure && unsent.map(&:outcome).any?(Spooled)
    end

    def write(entries, start, sync:)
      entries.each { _1.outcome = @client.find_refusal(_1.submission) }
      Outbox.requests(entries.reject(&:outcome)).each { write_file(_1, start, sync) }
    rescue SystemCallError, Folder::Full => e
      @log.cannot_take(e)
      send_without_spool(entries.reject(&:outcome))
    end

    def write_file(entries, start, sync)
      name = @folder.add(entries.map { "#{_1.line}\n" }.join, start, sync:) do
        entries.each { _1.doubts += 1 } # they keep their keys, even if the folder's sync fails
      end
      entries.each { _1.outcome = Spooled.new(idempotency_key: _1.key) }
      @background.track(name, synced: sync)
    end

    def send_without_spool(entries)
      followers = entries.select(&:follows?)
      now = Folder.now
      if followers.any? && !@background.hurry_until { !@folder.files?(before: now) }
        followers.each { _1.fail_unless_settled(BEHIND) }
      end
      @client.deliver(entries.reject(&:outcome))
    end
  end
end
