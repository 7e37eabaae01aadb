# frozen_string_literal: true

require "bigdecimal"

module Muster
  module ActiveJob
    # Converts between Active Job's serialized data and JSON. Some of its numbers and strings are
    # not valid JSON; they travel as text, under the key that Active Job reserves for serializers.
    module Literals
      TAG = "_aj_serialized"
      PARSERS = {
        "muster:BigDecimal" => ->(text) { BigDecimal(text) },
        "muster:Float" => ->(text) { BigDecimal(text).to_f },
        "muster:Integer" => ->(text) { Integer(text, 10) },
        "muster:bytes" => ->(text) { text.unpack1("m0") }
      }.freeze

      class << self
        def encode(value)
          case value
          when Hash then value.to_h { |key, item| [key.to_s, encode(item)] }
          when Array then value.map { encode(_1) }
          when String, Integer, Float, BigDecimal, nil, true, false
            Values.storable?(value) ? value : encode_tagged(value)
          else JSON.parse(value.to_json) # from a job's own `serialize`; as with other adapters
          end
        end

        # Returns a copy, which the job may change.
        def decode(value)
          case value
          when Hash then decode_tagged(value) || value.transform_values { decode(_1) }
          when Array then value.map { decode(_1) }
          else value.dup
          end
        end

        private

        def encode_tagged(value)
          return { TAG => "muster:#{value.class}", "value" => value.to_s } if value.is_a?(Numeric)

          { TAG => "muster:bytes", "value" => [value].pack("m0"),
            "encoding" => value.encoding.name }
        end

        def decode_tagged(hash)
          value = PARSERS[hash[TAG]]&.call(hash["value"])
          value.is_a?(String) ? value.force_encoding(hash["encoding"]) : value
        end
      end
    end
  end
end
