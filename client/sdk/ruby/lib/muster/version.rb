# frozen_string_literal: true

module Muster
  # Only CMakeLists.txt has the number. In a gem, pack.sh has written it here.
  VERSION = File.read("#{__dir__}/../../../../../CMakeLists.txt")[/\(muster VERSION (\S+)/, 1]
end
