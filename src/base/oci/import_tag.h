// The tag that an import gives to a manifest for which it has no other name, so that garbage collection keeps it.
// Retention policies do not apply to this tag.
#pragma once

#include "base/oci/digest.h"
#include "base/oci/name.h"

namespace hansa::oci {

// An export sets this annotation in index.json to state that the entries are listed in the order of their pushes. An
// import then uses that order instead of the times of the files.
inline constexpr const char* push_order_annotation = "hansa.in-push-order";

// Returns "imported-" followed by the first digits of the digest.
inline Tag import_tag(const Digest& digest) {
  constexpr std::size_t digits = 12;
  return *Tag::parse("imported-" + digest.hex().substr(0, digits));
}

}  // namespace hansa::oci
