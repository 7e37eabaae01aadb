# frozen_string_literal: true

module Muster
  # The bytes of parsed JSON as msgpack, which is what the broker's max-payload counts.
  # @api private
  module PackedSize
    WIDTHS = [8, 16, 32, 64].freeze # of msgpack's integers, in bits
    SIGNED = WIDTHS.map(&:pred).freeze

    class << self
      def of(value)
        case value
        when String then header_size(value.bytesize, 5, [8, 16, 32]) + value.bytesize
        when Integer then integer_size(value)
        when Float then 9
        when Array, Hash
          items = value.is_a?(Hash) ? value.flatten : value
          header_size(value.size, 4, [16, 32]) + items.sum { |item| of(item) }
        else 1
        end
      end

      private

      def integer_size(number)
        number.negative? ? header_size(~number, 5, SIGNED) : header_size(number, 7, WIDTHS)
      end

      # A number of up to `inline` bits fits into the type's byte. A larger one follows that byte,
      # in the smallest of `widths`.
      def header_size(number, inline, widths)
        bits = number.bit_length
        return 1 if bits <= inline

        width = widths.find { |candidate| candidate >= bits }
        1 + ((width + 1) / 8)
      end
    end
  end
end
