# The modules in internal/tools are updated by hand: some pin the oldest version that Hypervigil supports.
version: 2
updates:
  - package-ecosystem: gomod
    directory: /
    schedule:
      interval: weekly
    commit-message:
      prefix: dependencies
    groups:
      prometheus: # these have no stable Go API, and must fit each other
        patterns: ["github.com/prometheus/*"]
      others:
        patterns: ["*"]
        exclude-patterns: ["github.com/prometheus/*"]
  - package-ecosystem: github-actions
    directory: /
    schedule:
      interval: monthly
    commit-message:
      prefix: ci
    groups:
      actions:
        patterns: ["*"]
