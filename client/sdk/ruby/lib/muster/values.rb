# frozen_string_literal: true

require "json"

module Muster
  # JSON that changes no value: what would arrive as something else is refused, with its place.
  module Values
    MAX_DEPTH = 31 # muster allows 32, and the line around the value is one of them
    INTEGERS = (-(2**63)...(2**64))

    class << self
      def dump(value, name, symbol_keys: true) = JSON.generate(check(value, name, symbol_keys:))

      def check(value, name, symbol_keys: true)
        fault = fault_in(value, 0, symbol_keys)
        fault ? raise(Error, "#{name}#{fault}") : value
      end

      # Makes valid UTF-8 of a message or a log, whatever its bytes.
      def text(object)
        string = object.to_s
        string = string.dup.force_encoding(Encoding::UTF_8) if string.encoding == Encoding::BINARY
        string.encode(Encoding::UTF_8, invalid: :replace, undef: :replace)
      end

      private

      def fault_in(value, depth, symbol_keys)
        case value
        when String then " is not valid UTF-8; encode bytes as Base64" unless text?(value)
        when Integer then " exceeds 64 bits; use a string" unless INTEGERS.cover?(value)
        when Float then " is #{value}, which JSON lacks" unless value.finite?
        when Array, Hash then fault_within(value, depth, symbol_keys)
        when nil, true, false then nil
        else " is of class #{value.class}, which JSON lacks; use a string, number, array or hash"
        end
      end

      def fault_within(collection, depth, symbol_keys)
        return " is circular, or nested more than #{MAX_DEPTH} deep" if depth == MAX_DEPTH

        hash = collection.is_a?(Hash)
        (hash ? collection.keys : 0...collection.size).each do |key|
          return " has the key #{key.inspect}; use a string" if hash && !key?(key, symbol_keys)

          fault = fault_in(collection[key], depth + 1, symbol_keys)
          return "[#{key.inspect}]#{fault}" if fault
        end
        nil
      end

      def key?(key, symbol_keys)
        key = key.name if symbol_keys && key.is_a?(Symbol)
        key.is_a?(String) && text?(key) && !key.include?("\0")
      end

      def text?(string)
        string.ascii_only? || string.encode(Encoding::UTF_8).valid_encoding?
      rescue EncodingError
        false
      end
    end
  end
end
