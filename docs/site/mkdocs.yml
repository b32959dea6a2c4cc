# Run docs/site/build, not mkdocs: it stages the pages first.
site_name: chubby
site_description: Manual of chubby, a distributed lock service
use_directory_urls: false
theme:
  name: material
  custom_dir: theme
  font: false
  icon: {logo: material/lock}
  features: [navigation.tabs, navigation.sections]
  palette:
    - media: "(prefers-color-scheme: light)"
      scheme: default
      primary: indigo
      toggle: {icon: material/weather-night, name: Switch to dark mode}
    - media: "(prefers-color-scheme: dark)"
      scheme: slate
      primary: indigo
      toggle: {icon: material/weather-sunny, name: Switch to light mode}
extra: {homepage: index.html}
extra_css: [assets/chubby-site.css]
hooks: [hooks.py]
plugins:
  - search: {separator: '[\s\-.,:/()=]+'}
markdown_extensions:
  - attr_list
  - sane_lists
  - pymdownx.highlight
  - pymdownx.superfences: {preserve_tabs: true}
  - toc: {permalink: true, toc_depth: 3}

# Paths start at the repository root, and may be patterns. Pages below api/ are generated.
nav:
  - Start:
      - Contents: docs/README.md
      - Overview: README.md
      - Tour: docs/tour.md
      - Tutorial: docs/tutorial.md
      - Consistency and guarantees: docs/semantics.md
      - Glossary: docs/glossary.md
      - Changelog: CHANGELOG.md
      - Installation:
          - Production cell: docs/install.md
          - docs/client-packages.md
          - docs/packages.md
          - docs/archive.md
          - docs/containers.md
          - docs/building.md
  - Guides:
      - docs/locks.md
      - docs/fencing.md
      - docs/failover.md
      - docs/inspection.md
      - More about locks:
          - docs/claims.md
          - docs/per-key-locks.md
          - docs/cleanup.md
          - docs/history.md
          - docs/deadlocks.md
      - Fences:
          - docs/fences.md
          - docs/fence-recipes.md
          - docs/python-fencing.md
      - Watches and caching:
          - docs/events.md
          - docs/cache.md
      - Recipes:
          - Overview: docs/recipes.md
          - docs/recipes/leader-election.md
          - docs/recipes/semaphore.md
          - docs/recipes/queue.md
          - docs/recipes/queue-workers.md
          - docs/recipes/barrier.md
          - docs/recipes/shards.md
          - docs/recipes/service-discovery.md
          - docs/recipes/configuration.md
          - Scheduled jobs: docs/scheduled-jobs.md
          - docs/recipes/copy-between-cells.md
          - docs/recipes/node-layouts.md
      - Clients:
          - Features by language: docs/clients.md
          - docs/c.md
          - Python: docs/python.md
          - Go: libchubby/go/README.md
          - Java: libchubby/java/README.md
          - docs/spring.md
          - Node.js: docs/node.md
          - HTTP, curl and PHP: docs/http.md
          - Other languages: docs/any-language.md
      - Migration:
          - docs/migrating.md
          - docs/zookeeper.md
          - docs/zookeeper-security.md
          - docs/zookeeper-operations.md
  - Operate:
      - Overview: docs/operations.md
      - docs/backup.md
      - Planning:
          - docs/sizing.md
          - docs/large-fleets.md
          - docs/capacity.md
          - docs/disk-space.md
          - docs/probes.md
      - Maintenance:
          - docs/membership.md
          - docs/restarts.md
          - docs/upgrades.md
      - Monitoring:
          - docs/monitoring.md
          - docs/status-page.md
          - docs/alerts.md
          - docs/metrics.md
      - Kubernetes:
          - deploy/helm/chubby/README.md
          - docs/kubernetes/platforms.md
          - docs/kubernetes/security.md
          - docs/kubernetes/resize.md
          - docs/kubernetes/rollouts.md
          - docs/kubernetes/restore.md
          - docs/kubernetes/monitoring.md
      - Security:
          - docs/security.md
          - docs/access.md
          - docs/web-tls.md
          - docs/teams.md
      - Failures:
          - docs/damage.md
          - docs/gray-failures.md
          - docs/rollback.md
  - Reference:
      - docs/limits.md
      - docs/compatibility.md
      - Commands and settings:
          - cli/*.1
          - daemon/chubbyd.8
          - daemon/*.8
          - libchubby/man/*.5
      - Client APIs:
          - C API:
              - libchubby/man/*.3
          - Python API: api/python.md
          - Python asyncio API: api/python-aio.md
          - Go API: api/go.md
          - Go test helpers: api/go-test.md
          - Java API: api/java.md
      - Protocol:
          - Overview: proto/chubby/v1/README.md
          - gRPC methods and messages: api/protocol.md
  - Internals:
      - docs/design.md
      - docs/decisions.md
      - docs/benchmarks.md
      - Development:
          - CONTRIBUTING.md
          - libchubby/README.md
          - docs/debugging.md
          - docs/releasing.md
          - .github/SECURITY.md
      - Tests:
          - docs/specification.md
          - docs/testing.md
          - test/**/*.md
