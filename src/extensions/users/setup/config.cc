#include "extensions/users/setup/config.h"

namespace hansa::config {

namespace rows {
// clang-format off: one row per key
constexpr Key users_keys[] = {
    {"http.auth.localUsers", boolean, built, "false", "Keeps users and their passwords in the metadata (not in zot)"},
};
// clang-format on
}  // namespace rows

namespace {

void read_users_feature(const Section& file, Config& out) {
  out.http.auth.local_users = file.object("http.auth").flag("localUsers");
}

}  // namespace

constinit const Feature users_feature{rows::users_keys, read_users_feature};

}  // namespace hansa::config
