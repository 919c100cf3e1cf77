// Rendezvous hashing (Thaler and Ravishankar, 1998). Nodes with the same candidates compute the same order for a key,
// and adding or removing a candidate leaves the order of the others unchanged.
#pragma once

#include <algorithm>
#include <cstddef>
#include <functional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/crypto/digest.h"

namespace hansa::cache {

// Returns `candidates` in their order for `key`. `name_of` returns the name of a candidate as a std::string.
template <class Candidate, class NameOf>
std::vector<Candidate> ranked(std::vector<Candidate> candidates, std::string_view key, NameOf name_of) {
  if (candidates.size() < 2) return candidates;
  std::vector<std::pair<std::string, std::size_t>> weights;
  for (std::size_t i = 0; i < candidates.size(); ++i) {
    weights.emplace_back(crypto::sha256(std::string(key) + '\n' + std::invoke(name_of, candidates[i])), i);
  }
  std::ranges::sort(weights);
  std::vector<Candidate> order;
  for (const auto& [weight, index] : weights) order.push_back(std::move(candidates[index]));
  return order;
}

}  // namespace hansa::cache
