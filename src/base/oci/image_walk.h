// ImageWalk visits the manifests of an image: its root, the children of its indexes and, if the caller adds them, its
// attachments. It owns the order, the detection of repeats and the limits. The caller does the reading, so the same
// walk serves the catalog, the search index and another registry, also in a coroutine:
//
//   ImageWalk walk(root);
//   while (const auto digest = walk.next()) {
//     for (const Digest& child : children_of(*digest)) walk.add_child(child);
//   }
//   HANSA_RETURN_IF_ERROR(walk.require_complete());
//
// A pusher chooses the shape of an image, so every caller must handle is_partial(): it refuses, or it marks its answer
// as partial. It must never conclude that something is absent, unused or safe.
//
// Thread safety: none.
#pragma once

#include <fmt/core.h>

#include <cstddef>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "base/result.h"

namespace hansa::oci {

inline constexpr std::size_t max_image_depth = 32;  // The levels of children and attachments below the root.
// An image may have this many manifests, and its attachments as many again. They count apart, so that no client can
// hide a platform by attaching referrers. A manifest counts each time that it is listed.
inline constexpr std::size_t max_image_manifests = 20'000;

// `Part` names a manifest, and is usually its Digest. Parts that compare equal are visited once.
template <class Part>
class ImageWalk {
 public:
  // A caller that walks many images for one answer passes a lower `limit`.
  explicit ImageWalk(Part root, std::size_t limit = max_image_manifests) : limit_(limit) {
    stack_.push_back({.part = std::move(root)});
  }

  // Returns the next part, or nullopt at the end. The walk is depth first, and takes children before attachments.
  std::optional<Part> next() {
    if (current_) leave_current();
    while (!stack_.empty()) {
      Entry entry = std::move(stack_.back());
      stack_.pop_back();
      if (entry.was_visited) {
        push_order_.push_back(std::move(entry.part));
      } else if (visited_.insert(entry.part).second) {
        current_ = std::move(entry);
        return current_->part;
      }
    }
    return std::nullopt;
  }

  // These three concern the part that next() has just returned. A part beyond a limit is omitted.
  void add_child(Part child) { add(children_, std::move(child), is_in_attachment()); }
  void add_attachment(Part attachment) { add(attachments_, std::move(attachment), true); }
  bool is_in_attachment() const { return current_->is_in_attachment; }

  // Returns true if a part was omitted.
  bool is_partial() const { return is_partial_; }
  // Fails with ErrorCode::too_many if a part was omitted.
  Result<void> require_complete() const {
    if (!is_partial_) return {};
    return make_error(ErrorCode::too_many, Subject::manifest,
                      fmt::format("the image has more than {} manifests or attachments, or more than {} levels of "
                                  "them; delete attachments, or divide the image",
                                  limit_, max_image_depth));
  }

  // Returns the visited parts in the order in which a registry accepts them: children before their index, and
  // attachments after their subject. REQUIRES: next() has returned nullopt.
  const std::vector<Part>& push_order() const { return push_order_; }

 private:
  struct Entry {
    Part part;
    std::size_t depth = 0;
    bool is_in_attachment = false;
    bool was_visited = false;  // The entry only marks the part's place in the push order.
  };

  void add(std::vector<Entry>& list, Part part, bool in_attachment) {
    std::size_t& count = in_attachment ? attached_count_ : own_count_;
    if (count >= limit_ || current_->depth == max_image_depth) {
      is_partial_ = true;
      return;
    }
    ++count;
    list.push_back({.part = std::move(part), .depth = current_->depth + 1, .is_in_attachment = in_attachment});
  }

  void leave_current() {
    stack_.insert(stack_.end(), attachments_.rbegin(), attachments_.rend());
    stack_.push_back({.part = std::move(current_->part), .was_visited = true});
    stack_.insert(stack_.end(), children_.rbegin(), children_.rend());
    attachments_.clear();
    children_.clear();
    current_.reset();
  }

  const std::size_t limit_;
  std::optional<Entry> current_;
  std::vector<Entry> children_;  // These two lists belong to `current_`.
  std::vector<Entry> attachments_;
  std::vector<Entry> stack_;
  std::set<Part> visited_;
  std::vector<Part> push_order_;
  std::size_t own_count_ = 1;  // The root counts.
  std::size_t attached_count_ = 0;
  bool is_partial_ = false;
};

}  // namespace hansa::oci
