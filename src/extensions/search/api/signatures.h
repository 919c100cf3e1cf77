// Adds verdicts to the signatures in search results. The index knows only that signatures exist, so that a change of
// the keys or the passing of time needs no update of it.
#pragma once

#include <chrono>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "base/io/task.h"
#include "extensions/search/graphql/output.h"
#include "extensions/search/results.h"
#include "extensions/trust/verifier.h"

namespace hansa::api::search {

// How long a request waits for verdicts, during which it keeps its turn (Search::take_turn()). Signatures that it has
// not reached by then are reported as pending.
inline constexpr io::Duration max_signature_wait = std::chrono::seconds(5);
inline constexpr std::size_t parallel_verifications = 8;

// Thread safety: it belongs to one request.
class SignatureVerdicts {
 public:
  // `verifier` is null if verification is off. Otherwise it must outlive this object.
  explicit SignatureVerdicts(trust::Verifier* verifier) : verifier_(verifier) {}

  // These note the signed images in a result, which must exist until fill() or clear().
  void collect(hansa::search::Image& image);
  void collect(hansa::search::Repository& repository);
  void collect(hansa::search::TaggedImage& tagged) { collect(tagged.image); }
  void collect(hansa::search::TaggedImages& found) { collect(found.page); }
  template <class Item>
  void collect(hansa::search::Page<Item>& page) {
    for (Item& item : page.items) collect(item);
  }
  template <class First, class Second>
  void collect(std::pair<First, Second>& pair) {
    collect(pair.first);
    collect(pair.second);
  }
  template <class WithoutImages>
  void collect(WithoutImages& /*result*/) {}

  // Replaces the signatures of those images. Fails only if the caller is cancelled.
  io::Task<Result<void>> fill();
  void clear() { lists_.clear(); }

 private:
  using Signatures = std::vector<hansa::search::Signature>;
  void note(const std::string& repository, const std::string& digest, Signatures& signatures);
  io::Task<Result<void>> verify_all();

  trust::Verifier* const verifier_;
  std::map<std::pair<std::string, std::string>, std::vector<Signatures*>> lists_;  // By repository and digest.
  bool out_of_time_ = false;  // The limit applies once to a request, however many fields it has.
};

// The type SignatureSummary. The result refers to the argument.
graphql::Output signature_output(const hansa::search::Signature& signature);

}  // namespace hansa::api::search
