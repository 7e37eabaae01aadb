# frozen_string_literal: true

require "json"

module Muster
  # JSON that changes no value: what would arrive as something else is refused, with its place.
  # @api private
  module Values
    MAX_DEPTH = 31 # muster allows 32, and the line around the value is one of them
    INTEGERS = (-(2**63)...(2**64))
    NINETEEN_ZEROS = ("0" * 19).freeze # 2**63 has 19 digits

    # Args that have passed `check`, so that a Submission need not walk them again.
    Checked = Struct.new(:value)

    class << self
      def dump(value, name, symbol_keys: true) = JSON.generate(check(value, name, symbol_keys:))

      # Like `dump` of a `copy`, for a value that has only JSON's own types. Its text reveals
      # whether anything else may be wrong, and searching it takes an eighth of the time of a walk.
      def dump_native(value, name)
        json = JSON.generate(value, max_nesting: MAX_DEPTH)
        return json unless suspect?(json)

        plain_json?(value, 0, false) ? json : dump(JSON.parse(json), name)
      rescue JSON::NestingError
        dump(copy(value), name) # raises, and names the place
      end

      def check(value, name, symbol_keys: true)
        return value if plain_json?(value, 0, symbol_keys)

        (fault = find_fault(value, 0, symbol_keys)) ? raise(Error, "#{name}#{fault}") : value
      end

      # A deep copy, as the value would arrive after JSON.
      def copy(value) = JSON.parse(JSON.generate(value))

      # A fast check that passes most valid values. `find_fault` decides on the rest.
      def plain_json?(value, depth, symbol_keys)
        case value
        when String then value.ascii_only? || valid_utf8?(value)
        when Integer then value.bit_length < 64
        when Hash then depth < MAX_DEPTH && plain_hash?(value, depth + 1, symbol_keys)
        when Array then depth < MAX_DEPTH && plain_array?(value, depth + 1, symbol_keys)
        when Float then value.finite?
        when nil, true, false then true
        end
      end

      def storable?(value) = find_fault(value, 0, true).nil?

      # Returns a stored result, or raises if a note stands in its place.
      def check_result_stored(value, id)
        case value
        when /\A\[not stored: (.*)\]\z/m
          raise Error.new("the result of job #{id} was not stored: #{Regexp.last_match(1)}",
                          code: "invalid_result")
        when /\[cut: the \w+ had \d+ bytes\]\z/
          raise Error.new("the result of job #{id} was truncated " \
                          "because it exceeds the broker's max-payload limit", code: "too_big")
        else value
        end
      end

      # Makes valid UTF-8 of a message or a log, whatever its bytes.
      def to_utf8(object)
        string = object.to_s
        string = string.dup.force_encoding(Encoding::UTF_8) if string.encoding == Encoding::BINARY
        string.encode(Encoding::UTF_8, invalid: :replace, undef: :replace)
      end

      private

      # Whether JSON text may have one key in two encodings, a NUL in a key, or an integer beyond
      # 64 bits. Turning every digit into 0 is faster than a regular expression.
      def suspect?(json)
        return true if !json.ascii_only? || json.include?('\u0000')

        json.tr("1-9", "0").include?(NINETEEN_ZEROS)
      end

      def plain_array?(array, depth, symbol_keys)
        array.instance_of?(Array) && array.all? { plain_json?(_1, depth, symbol_keys) }
      end

      def plain_hash?(hash, depth, symbol_keys)
        return false unless hash.instance_of?(Hash)

        hash.each_pair do |key, value|
          key = key.name if symbol_keys && key.is_a?(Symbol)
          return false unless key.is_a?(String) && key.ascii_only? && !key.include?("\0") &&
                              plain_json?(value, depth, symbol_keys)
        end
        true
      end

      def find_fault(value, depth, symbol_keys)
        case value
        when String then " is not valid UTF-8; encode it as Base64" unless valid_utf8?(value)
        when Integer then " does not fit in 64 bits; use a string" unless INTEGERS.cover?(value)
        when Float then " is #{value}, which is not JSON serializable" unless value.finite?
        when Array, Hash then find_fault_within(value, depth, symbol_keys)
        when nil, true, false then nil
        when Unstored then " is not available #{value.inspect}"
        else
          " is of class #{value.class}, which is not JSON serializable; " \
          "use a string, number, array or hash"
        end
      end

      def find_fault_within(collection, depth, symbol_keys)
        if depth == MAX_DEPTH
          return " contains a circular reference or is nested more than #{MAX_DEPTH} levels deep"
        end

        hash = collection.is_a?(Hash)
        (hash ? collection.keys : 0...collection.size).each do |key|
          if hash && !valid_key?(key, symbol_keys)
            return " has an invalid key #{key.inspect}; keys must be strings"
          end

          fault = find_fault(collection[key], depth + 1, symbol_keys)
          return "#{key.is_a?(Symbol) ? ".#{key}" : "[#{key.inspect}]"}#{fault}" if fault
        end
        nil
      end

      def valid_key?(key, symbol_keys)
        key = key.name if symbol_keys && key.is_a?(Symbol)
        key.is_a?(String) && valid_utf8?(key) && !key.include?("\0")
      end

      def valid_utf8?(string)
        string.ascii_only? || string.encode(Encoding::UTF_8).valid_encoding?
      rescue EncodingError
        false
      end
    end
  end
end
