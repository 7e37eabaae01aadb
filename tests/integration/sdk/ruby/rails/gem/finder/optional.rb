# frozen_string_literal: true

abort "a part of a gem was loaded that is no job"
