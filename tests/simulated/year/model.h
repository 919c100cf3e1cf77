// A model of what four teams expect from their retention rules. It shares no code with the server, and counts in days.
#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <vector>

namespace hansa::year {

inline constexpr int branch_days = 3;    // pushedWithin of the branch repositories.
inline constexpr int release_days = 10;  // pulledWithin of the releases.
inline constexpr int warmup_days = 30;   // A new repository loses nothing for a lack of pulls.
inline constexpr int history_days = 14;
inline constexpr int minimum_history_days = 3;
// The GC clock may underestimate an age by a sixteenth, and each stage of a removal waits for a collection.
inline constexpr int slack_days = 3;

enum class Kind : std::uint8_t { build, branch, release, promoted };

struct Image {
  Kind kind = Kind::build;
  std::string team;
  std::string repository;
  std::string tag;
  std::vector<std::string> manifests = {};          // Digests of the image, and then of its platforms and signatures.
  std::map<std::string, std::uint64_t> files = {};  // Sizes of its manifests and blobs, by digest.
  std::vector<std::string> shared = {};             // Digests of the platforms that other builds list too.
  std::vector<std::string> attestations = {};       // Also in `manifests`.
  bool in_production = false;
  int pushed = 0;
  std::optional<int> displaced = {};  // The day on which it was deleted, or newer pushes took its tag or its place.
};

// Returns the first day on which the rules may remove the image, or nullopt if they keep it.
inline std::optional<int> first_day_of_removal(const Image& image) {
  const bool has_no_expiry = image.kind == Kind::build || image.kind == Kind::promoted || image.in_production;
  if (image.displaced || has_no_expiry) return image.displaced;
  return image.pushed + (image.kind == Kind::branch ? branch_days : release_days);
}

inline bool is_in_use(const Image& image, int day) {
  const auto first = first_day_of_removal(image);
  return !first || day < *first;
}

inline bool must_be_restorable(const Image& image, int day) {
  return is_in_use(image, day - minimum_history_days + 1);
}

inline bool must_be_gone(const Image& image, int day) {
  const auto first = first_day_of_removal(image);
  if (image.kind == Kind::promoted) return first && day >= *first;
  return first && day >= (image.kind == Kind::release ? warmup_days : *first) + slack_days;
}

inline bool may_be_stored(const Image& image, int day) {
  return !must_be_gone(image, day - history_days - (image.kind == Kind::promoted ? slack_days : 0));
}

class Model {
 public:
  // Adds an image. Of those in its repository, only the `places` newest are still wanted afterwards.
  void add(const Image& image, std::size_t places) {
    std::deque<Image*>& wanted = wanted_[image.repository];
    wanted.push_back(&images_.emplace_back(image));
    if (wanted.size() <= places) return;
    wanted.front()->displaced = image.pushed;
    wanted.pop_front();
  }

  void delete_oldest(const std::string& repository, int day) {
    wanted_[repository].front()->displaced = day;
    wanted_[repository].pop_front();
  }

  const std::deque<Image>& images() const { return images_; }
  // Returns the images of the repository that no push has displaced, oldest first.
  const std::deque<Image*>& wanted_in(const std::string& repository) { return wanted_[repository]; }

  // Returns the size of the distinct files of the selected images.
  std::uint64_t bytes_of(auto selects) const {
    std::map<std::string_view, std::uint64_t> files;
    for (const Image& image : images_) {
      if (selects(image)) files.insert(image.files.begin(), image.files.end());
    }
    std::uint64_t bytes = 0;
    for (const auto& [digest, size] : files) bytes += size;
    return bytes;
  }

 private:
  std::deque<Image> images_;
  std::map<std::string, std::deque<Image*>> wanted_;
};

}  // namespace hansa::year
