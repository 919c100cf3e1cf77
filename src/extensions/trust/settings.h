// The settings of extensions.trust.
#pragma once

namespace hansa::trust {

// The tools whose signatures are verified.
struct Settings {
  bool cosign = false;
  bool notation = false;

  bool enabled() const { return cosign || notation; }
  bool operator==(const Settings&) const = default;
};

}  // namespace hansa::trust
