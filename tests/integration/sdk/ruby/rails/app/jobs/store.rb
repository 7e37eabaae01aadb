# frozen_string_literal: true

Store = Shop # the former name of the namespace
