// SwitchTimeout lets a primary take changes again if a planned switch does not finish, for example because the standby
// has crashed. That is safe at any time, because the primary hands over its role only for the switch that is stored.
//
// Thread safety: use it on one executor. The ports must outlive it.
#pragma once

#include <chrono>
#include <string>

#include "extensions/sites/links.h"

namespace hansa::sites {

// How long the standby waits for the last changes before it cancels the switch.
inline constexpr io::Duration max_switch_pause = std::chrono::seconds(30);
// The primary waits longer, so that a standby that still runs can report what was missing.
inline constexpr io::Duration abandoned_switch_age = std::chrono::seconds(35);

class SwitchTimeout {
 public:
  explicit SwitchTimeout(const Ports& ports) : ports_(ports) {}

  // Cancels a switch that this node first saw at least abandoned_switch_age ago. Fails like change_pairing().
  io::Task<Result<void>> check();

 private:
  const Ports& ports_;
  std::string switch_id_;
  io::BootTime first_seen_{};
};

}  // namespace hansa::sites
