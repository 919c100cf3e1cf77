// Turns extension_list.h into a list of types.
#pragma once

#include <vector>

namespace hansa::server {

struct ExtensionType;
#define HANSA_EXTENSION(name) extern const ExtensionType name##_extension;
#include "app/extension_list.h"
#undef HANSA_EXTENSION

inline std::vector<const ExtensionType*> all_extensions() {
  return {
#define HANSA_EXTENSION(name) &name##_extension,
#include "app/extension_list.h"
#undef HANSA_EXTENSION
  };
}

}  // namespace hansa::server
