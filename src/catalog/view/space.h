// The parts into which stored bytes are divided, and the rule that assigns each stored blob to one of them (ADR 72).
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>

namespace hansa::catalog {

// Stored bytes of distinct manifests, configs and layers. Each counts once, in the first part that applies.
struct Space {
  std::uint64_t tagged = 0;      // A tag leads to it, also through indexes and subjects.
  std::uint64_t untagged = 0;    // Another hosted manifest has it.
  std::uint64_t kept = 0;        // The history keeps a deleted manifest that has it.
  std::uint64_t mirrored = 0;    // A cache has it.
  std::uint64_t waiting = 0;     // It was deleted, or only a build cache without a tag has it.
  std::uint64_t unattached = 0;  // It was uploaded or mounted, and no manifest has it.

  std::uint64_t images() const { return tagged + untagged; }  // What a quota counts.
  std::uint64_t total() const { return images() + kept + mirrored + waiting + unattached; }
  bool operator==(const Space&) const = default;
};

// How a record uses a blob. The first six are the parts of Space, in their order. `deleted` is the link of a blob that
// a client has deleted.
enum class BlobUse : std::uint8_t { tagged, untagged, kept, mirrored, waiting, unattached, deleted };
inline constexpr std::array space_parts{&Space::tagged,   &Space::untagged, &Space::kept,
                                        &Space::mirrored, &Space::waiting,  &Space::unattached};

// The records that use one blob, in a namespace or in the whole registry.
struct BlobUses {
  // The number of records that prove that the bytes exist. A reference to a foreign layer or to the child of an index
  // does not.
  std::int64_t stored = 0;
  std::array<std::int64_t, space_parts.size() + 1> by_use{};  // The number of records, indexed by BlobUse.

  // Returns the part in which the blob would count if it were stored.
  std::optional<BlobUse> first_use() const {
    for (std::size_t i = 0; i < space_parts.size(); ++i) {
      if (by_use[i] > 0) return static_cast<BlobUse>(i);
    }
    return std::nullopt;
  }
  // Returns the part in which it counts, or nullopt if it takes no space.
  std::optional<BlobUse> part() const {
    if (stored > 0) return first_use();
    return by_use[std::to_underlying(BlobUse::deleted)] > 0 ? std::optional(BlobUse::waiting) : std::nullopt;
  }
  // Returns the number of references from manifests that a quota counts.
  std::int64_t images() const {
    return by_use[std::to_underlying(BlobUse::tagged)] + by_use[std::to_underlying(BlobUse::untagged)];
  }
  bool is_in_image() const { return part() == BlobUse::tagged || part() == BlobUse::untagged; }
  bool operator==(const BlobUses&) const = default;
};

}  // namespace hansa::catalog
