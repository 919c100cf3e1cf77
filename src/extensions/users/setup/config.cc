#include "extensions/users/setup/config.h"

namespace hansa::config {
namespace {

void read_users_feature(const Keys& file, Config& config) {
  const Keys in = file.at("http.auth");
  in.bind(config.http.auth.local_users, "localUsers", "false",
          "Keeps users and their passwords in the metadata (not in zot)");
}

}  // namespace

constinit const Feature users_feature{read_users_feature};

}  // namespace hansa::config
