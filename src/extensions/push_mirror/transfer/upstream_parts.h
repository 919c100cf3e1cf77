// A repository that caches an upstream on demand serves platforms and attachments that it has not stored. The target
// must get those too (ADR 67).
//
// Thread safety: may be called on any executor. The arguments must outlive the task.
#pragma once

#include "extensions/push_mirror/rule.h"
#include "extensions/push_mirror/state/decisions.h"

namespace hansa::push_mirror {

// Stores the children of the item that only an upstream has, and optionally the attachments that the image has at the
// upstream from which it came. Returns true if it stored any. A part is absent only if every upstream answers 404, so a
// refusal or an outage is an error. An image that was built here costs no request. REQUIRES: this site has the item.
io::Task<Result<bool>> fetch_upstream_parts(const Rule& rule, const Item& item, bool with_attachments);

}  // namespace hansa::push_mirror
