# frozen_string_literal: true

module Muster
  VERSION = "0.1.0"
end
