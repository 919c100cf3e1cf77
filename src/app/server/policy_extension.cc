#include "app/server/policy_extension.h"

#include <algorithm>
#include <cstdint>

#include "host/node/components.h"

namespace hansa::server {

PolicyExtension::PolicyExtension(const ExtensionPorts& ports, TrustExtension& trust, events::Recorder& events)
    : settings_(ports.policies),
      node_(ports.node),
      trust_(trust),
      lint_(settings_, node_.catalog(), node_.components().plane, events) {}

Result<void> PolicyExtension::start(const config::Config& config) {
  scans_ = config.extensions.scan.has_value();
  pulls_.emplace(policy::PullPolicy::Dependencies{.settings = settings_,
                                                  .catalog = node_.catalog(),
                                                  .plane = node_.components().plane,
                                                  .verifier = trust_.verifier()});
  add_needed_hooks();
  return {};
}

Result<void> PolicyExtension::reload(const config::Config& fresh) {
  for (const policy::Rule& rule : fresh.policy.rules) {
    if ((rule.require_signature && trust_.verifier() == nullptr) || (rule.limits_vulnerabilities() && !scans_)) {
      return make_error(ErrorCode::invalid, Subject::config,
                        "extensions.policy needs extensions.trust or extensions.search.cve, which this server was "
                        "started without; restart it");
    }
  }
  settings_.set(fresh.policy);
  add_needed_hooks();
  return {};
}

void PolicyExtension::add_needed_hooks() {
  const auto settings = settings_.get();
  registry::Hooks& hooks = node_.components().hooks;
  if (std::ranges::any_of(settings->rules, &policy::Rule::checks_pulls)) hooks.set(*pulls_);
  if (has_write_hooks_ || settings->canonical.empty()) return;
  has_write_hooks_ = true;
  hooks.add(lint_);
  hooks.add(immutable_tags_);
  hooks.add(quotas_);
}

void PolicyExtension::add_metrics(metrics::Registry& registry) {
  registry.before_scrape([&registry, &refused = pulls_->refused()] {
    const auto count = [&registry](const char* reason, std::uint64_t total) {
      registry.counter("hansa_policy_refused_pulls_total", "Pulls that a policy refused", {{"reason", reason}})
          .advance_to(static_cast<double>(total));
    };
    count("signature", refused.signature);
    count("vulnerabilities", refused.vulnerabilities);
    count("unscanned", refused.unscanned);
  });
}

}  // namespace hansa::server
