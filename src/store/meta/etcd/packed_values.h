// Converts between the JSON of a record and the smaller, packed value that etcd stores for it (ADR 74). Unpacking
// restores every byte, so views, planners and backups see only JSON, including fields that this version does not know.
//
// Only the kinds of records whose number grows with the images are packed. Code that reads `head`, `format` or a
// member's records directly from etcd therefore needs no conversion. All keys here are without etcd's prefix.
//
// Thread safety: the functions keep no state.
#pragma once

#include <string>
#include <string_view>

#include "store/meta/store.h"

namespace hansa::meta::etcd {

// Returns the packed value. Returns `json` itself if its kind is not packed, or if packing would not shorten it.
std::string pack_value(std::string_view key, std::string json);
void pack_values(Commit& commit);

// Reverses pack_value(). A damaged value is returned unchanged, so that the catalog treats it like any other record
// that it cannot read, and keeps what it may reference.
std::string unpack_value(std::string_view key, std::string stored);

}  // namespace hansa::meta::etcd
