// The section extensions.search. It is stored in Config::extensions as Search.
#pragma once

#include "host/config/feature.h"

namespace hansa::config {

struct Search {
  bool enabled = false;      // Also enables /v2/_zot/ext/mgmt.
  bool preferences = false;  // Serves /v2/_zot/ext/userprefs, which only the web UI needs.
  bool operator==(const Search&) const = default;
};

extern const Feature search_feature;

}  // namespace hansa::config
