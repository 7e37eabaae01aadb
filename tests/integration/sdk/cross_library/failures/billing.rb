# frozen_string_literal: true

require "gateway"

# The ways in which a job fails. A comment with @ marks a line that the summary must name.
module Billing
  # An error with a secret property.
  class PricingError < StandardError
    def initialize(message)
      super
      @token = "sesame"
    end
  end

  # An error that cannot say what it is, and is its own cause.
  class OddError < StandardError
    def message = raise("no message")
    def cause = self
  end

  module_function

  def rates
    Gateway.connect # @cause
  rescue IOError
    raise "no rates"
  end

  def wrapped
    100.times { Muster.logger.info("row " * 250) }
    rates
  rescue RuntimeError
    raise PricingError, "cannot price the order:\n#{"é€ " * 850}" # @wrapped
  end

  def plain
    {}.fetch(:customer) # @plain
  end

  def odd
    raise OddError # @odd
  end

  def hang
    sleep # @hang
  ensure
    Muster.logger.info("cleaning up\n" * 20)
  end
end
