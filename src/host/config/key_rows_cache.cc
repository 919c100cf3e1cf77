#include "host/config/key_rows.h"

namespace hansa::config::rows {

// clang-format off: one row per key
const std::array<Key, 8> cache_rows =
  {{
    {"role", text, built, "store", "What this node is: store (it holds the registry) or cache (a cache node)"},
    {"cache", object, built, "", "Settings of a cache node"},
    {"cache.join", text, built, "", "Join URL that `hansa cache create` has printed; default: the option --join"},
    {"cache.url", text, built, "",
     "URL at which the other cache nodes reach this one; default: from http.address, or the default route"},
    {"cache.cacert", text, built, "",
     "CA file for verifying the store nodes and the other cache nodes (PEM); default: the system's authorities"},
    {"cache.peerName", text, built, "",
     "Name in the certificates of the other cache nodes; default: the host of their URL"},
    {"cache.discoverStores", boolean, built, "true",
     "Also use the members of the cluster that the join URL does not name, if they can be reached"},
    {"cache.stopDelay", duration, built, "5s", "How long a cache node keeps serving after SIGTERM while /readyz fails"},
}};
// clang-format on

}  // namespace hansa::config::rows
