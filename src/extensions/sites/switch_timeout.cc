#include "extensions/sites/switch_timeout.h"

#include <utility>

namespace hansa::sites {

io::Task<Result<void>> SwitchTimeout::check() {
  HANSA_CO_TRY(const auto pairing, ports_.catalog.read(read_pairing));
  const std::string id = pairing ? pairing->self.switch_id : "";
  if (std::exchange(switch_id_, id) != id) first_seen_ = ports_.clock.boot();
  if (id.empty() || ports_.clock.boot() - first_seen_ < abandoned_switch_age) co_return {};
  ports_.log.warn("cancelling a switch that the standby did not finish", {{"peer", pairing->self.switch_to}});
  co_return co_await change_pairing(ports_.catalog, [&id](Pairing& own) {
    if (own.self.switch_id == id) own.self.switch_to = own.self.switch_id = "";
    return Result<void>();
  });
}

}  // namespace hansa::sites
