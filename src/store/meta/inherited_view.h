// InheritedView is implemented by a MetadataStore that may serve the view of an earlier process before it has passed a
// barrier of its own. The limit on stale reads then counts from that process's last barrier.
//
// Thread safety: the method may be called from any thread.
#pragma once

#include <optional>

#include "base/io/time.h"

namespace hansa::meta {

class InheritedView {
 public:
  virtual ~InheritedView() = default;
  // Returns when that barrier began, or nullopt if this process began with a barrier of its own.
  virtual std::optional<io::BootTime> inherited_barrier() const = 0;
};

}  // namespace hansa::meta
