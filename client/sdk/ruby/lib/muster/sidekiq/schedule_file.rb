# frozen_string_literal: true

require "date"
require "erb"
require "yaml"

module Muster
  module Sidekiq
    # Finds the schedules in a file of sidekiq-cron or sidekiq-scheduler, or in sidekiq.yml.
    # @api private
    class ScheduleFile
      # In sidekiq.yml, a section only overrides the keys that it has.
      INHERITED = %w[scheduler schedule enabled].freeze

      def initialize(path)
        content = parse(path)
        content = enter(content, Sidekiq.environment)
        @content = enter(content, "scheduler")
      end

      # sidekiq-scheduler's switch for the whole file. An empty value turns it off too.
      def enabled?
        return true unless @content.is_a?(Hash)

        @content.fetch("enabled", true)
      end

      # Returns pairs of name and entry. If the file is switched off, so is each entry.
      def entries
        found = find_entries
        return found.to_a.map { |name, entry| [name, switch_off(entry)] } unless enabled?
        return found if found

        raise Error, "no schedules found; expected entries like `NAME: {cron: ..., class: ...}`"
      end

      private

      def parse(path)
        text = File.read(path, mode: "rb:BOM|UTF-8").encode("UTF-8")
        text = ERB.new(text, trim_mode: "-").result
        content = YAML.safe_load(text, permitted_classes: [Symbol, Date], aliases: true)
        Values.copy(content)
      end

      def section?(content, key) = content.is_a?(Hash) && content[key].is_a?(Hash)
      def switch_off(entry) = entry.merge("enabled" => false)

      def enter(content, key)
        return content unless section?(content, key)

        inherited = content.slice(*INHERITED).except(key)
        inherited.merge(content[key])
      end

      def find_entries
        schedules = section?(@content, "schedule") ? @content["schedule"] : @content

        if schedules.is_a?(Array) && schedules.all?(Hash)
          schedules.map { |entry| [entry["name"].to_s, entry] }
        elsif schedules.is_a?(Hash) && schedules.values.all?(Hash)
          schedules.to_a
        end
      end
    end
  end
end
