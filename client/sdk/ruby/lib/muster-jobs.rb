# frozen_string_literal: true

# Loads the library under the gem's name, which is what Bundler requires.
require_relative "muster"
