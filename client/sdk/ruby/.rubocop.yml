AllCops:
  TargetRubyVersion: 3.1
  NewCops: enable
  SuggestExtensions: false

Layout/LineLength:
  Max: 100
Style/StringLiterals:
  EnforcedStyle: double_quotes
Style/StringLiteralsInInterpolation:
  EnforcedStyle: double_quotes
Style/NestedTernaryOperator:
  Enabled: true

# Ruby 3.3.0 refuses an anonymous block within another block.
Naming/BlockForwarding:
  EnforcedStyle: explicit
# Bundler requires the file that has the name of the gem.
Naming/FileName:
  Exclude: ["**/muster-jobs.rb"]
# The gem is not published.
Gemspec/RequireMFA:
  Enabled: false

Metrics/AbcSize:
  Max: 32
Metrics/ClassLength:
  Max: 150
Metrics/CyclomaticComplexity:
  Max: 12
Metrics/MethodLength:
  Max: 20
Metrics/ParameterLists:
  CountKeywordArgs: false
Metrics/PerceivedComplexity:
  Max: 12
