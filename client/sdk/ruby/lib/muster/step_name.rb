# frozen_string_literal: true

module Muster
  # The name of a step or signal. It is separate from Steps, which only workers and the fake load.
  # @api private
  module StepName
    PATTERN = /\A[^\p{Cc}\u202a-\u202e\u2066-\u2069]+\z/ # as in proto/model/step.h
    MAX_BYTES = 128 # bytes

    def self.check(name)
      text = Options.to_text(name, "the step name").encode(Encoding::UTF_8)
      return text if text.bytesize <= MAX_BYTES && text.match?(PATTERN)

      raise Error, "the name must be a string of 1 to #{MAX_BYTES} bytes " \
                   "with no control characters"
    end
  end
end
