// The part of a node that holds the settings of the policies. They exist before the node starts, because retention
// needs them.
#pragma once

#include <memory>
#include <utility>

#include "extensions/policy/current_settings.h"
#include "host/node/components.h"

namespace hansa::server {

struct PolicyPart final : node::Part {
  explicit PolicyPart(std::shared_ptr<policy::CurrentSettings> current) : settings(std::move(current)) {}
  const std::shared_ptr<policy::CurrentSettings> settings;
};

}  // namespace hansa::server
