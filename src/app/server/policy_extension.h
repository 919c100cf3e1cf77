// Connects lint, quotas, immutable tags and pull policies to the registry, and applies their settings after a reload.
#pragma once

#include <optional>

#include "app/server/extension.h"
#include "app/server/trust_extension.h"
#include "extensions/events/recorder.h"
#include "extensions/policy/immutable_tags.h"
#include "extensions/policy/lint.h"
#include "extensions/policy/pull_policy.h"
#include "extensions/policy/quotas.h"

namespace hansa::server {

class PolicyExtension final : public Extension {
 public:
  // `trust` must start first.
  PolicyExtension(const ExtensionPorts& ports, TrustExtension& trust, events::Recorder& events);

  Result<void> start(const config::Config& config) override;
  // Fails if a rule needs a feature that the running server does not have.
  Result<void> reload(const config::Config& fresh) override;
  void add_metrics(metrics::Registry& registry) override;

 private:
  // Adds the hooks when the settings first need them, so that a registry without policies never calls one.
  void add_needed_hooks();

  policy::CurrentSettings& settings_;
  node::Node& node_;
  TrustExtension& trust_;
  bool scans_ = false;
  bool has_write_hooks_ = false;
  policy::Lint lint_;
  policy::ImmutableTags immutable_tags_{settings_};
  policy::Quotas quotas_{settings_};
  std::optional<policy::PullPolicy> pulls_;  // Set by start().
};

}  // namespace hansa::server
