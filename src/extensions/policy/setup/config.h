// The quotas under "storage", extensions.lint and extensions.policy. They are stored in Config::extensions as
// policy::Settings.
#pragma once

#include "extensions/policy/settings.h"
#include "host/config/feature.h"

namespace hansa::config {

extern const Feature policy_feature;

// What a deployment can find out about an image. A rule must not ask for more.
struct PolicyEvidence {
  bool signatures = true;
  bool scans = true;
};
PolicyEvidence policy_evidence_of(const Config& config);

// Reads one entry of extensions.policy.rules. It also warns about a rule, or an option of it, that has no effect.
policy::Rule read_policy_rule(const Keys& in, PolicyEvidence evidence);

}  // namespace hansa::config
