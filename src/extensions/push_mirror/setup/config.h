// The section extensions.pushMirrors. It is stored in Config::extensions as PushMirrors.
#pragma once

#include <string>
#include <vector>

#include "extensions/push_mirror/rule.h"
#include "host/config/feature.h"

namespace hansa::config {

struct PushMirrors {
  std::vector<push_mirror::RuleSettings> rules;  // The files that they name have not been read.
  bool operator==(const PushMirrors&) const = default;
};

// Returns a text of the settings that decide what reaches a target, and must therefore match on all members.
std::string shared_push_mirror_settings(const PushMirrors& mirrors);

extern const Feature push_mirror_feature;

}  // namespace hansa::config
