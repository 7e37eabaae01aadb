# frozen_string_literal: true

module Muster
  class Steps
    # Turns the times, records and plain data in a step's value into JSON. It leaves the rest.
    # @api private
    module Conversion
      # By the names of classes, which need not be loaded. The first that matches counts.
      RULES = {
        # Net::HTTP and sockets return text as binary strings.
        "String" => -> { _1.encoding == Encoding::BINARY ? _1.dup.force_encoding("UTF-8") : _1 },
        "Symbol" => :name,
        "BigDecimal" => ->(number) { number.to_s("F") },
        "Time" => ->(time) { time.iso8601(3) },
        "DateTime" => ->(time) { time.iso8601(3) },
        "ActiveSupport::TimeWithZone" => ->(time) { time.iso8601(3) },
        "Date" => :iso8601,
        "ActiveRecord::Base" => ->(record) { record.id || record },
        "ActiveModel::Attributes" => :attributes,
        "Set" => :to_a, "Struct" => :to_h, "Data" => :to_h, "OpenStruct" => :to_h
      }.transform_values(&:to_proc).freeze

      def self.convert(value, depth = 0)
        if depth > Values::MAX_DEPTH
          raise Error, "the value contains a circular reference or is nested too deeply"
        end

        case value = apply_rule(value)
        when Array then value.map { convert(_1, depth + 1) }
        when Hash then value.to_h { |key, item| [convert_key(key), convert(item, depth + 1)] }
        else value
        end
      end

      def self.convert_key(key) = key.is_a?(Integer) ? key.to_s : apply_rule(key)

      def self.apply_rule(value)
        type = (RULES.keys & value.class.ancestors.map(&:to_s)).first
        type ? RULES[type].call(value) : value
      end
    end
  end
end
