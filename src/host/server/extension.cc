#include "host/server/extension.h"

namespace hansa::server {
namespace {

constinit std::vector<const ExtensionType*> installed_types;

}  // namespace

void install_extensions(std::vector<const ExtensionType*> types) {
  std::vector<const config::Feature*> features;
  for (const ExtensionType* type : types) {
    if (type->feature != nullptr) features.push_back(type->feature);
  }
  config::install(std::move(features));
  installed_types = std::move(types);
}

std::span<const ExtensionType* const> extension_types() {
  return installed_types;
}

}  // namespace hansa::server
