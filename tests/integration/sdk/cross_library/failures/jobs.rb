# frozen_string_literal: true

require "muster"
require_relative "billing"

# Runs billing.rb with the Ruby library.
class Bill
  include Muster::Job

  def perform(way) = Billing.send(way)
end
