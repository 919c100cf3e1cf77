// Rendezvous hashing (Thaler and Ravishankar, 1998). Nodes with the same candidates compute the same order for a key,
// and adding or removing a candidate leaves the order of the others unchanged. The hashes are evenly distributed, but
// not cryptographic. The placement of blobs uses them, so they are part of the registry's format.
//
// Thread safety: the functions keep no state.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <string_view>
#include <vector>

namespace hansa::rendezvous {

// Returns the score of a candidate for a key. The highest wins. It is the finalizer of SplitMix64 (Steele, Lea and
// Flood, 2014).
constexpr std::uint64_t score(std::uint64_t key, std::uint64_t candidate) {
  std::uint64_t x = key ^ candidate;
  x = (x ^ (x >> 30)) * 0xbf58476d1ce4e5b9;
  x = (x ^ (x >> 27)) * 0x94d049bb133111eb;
  return x ^ (x >> 31);
}

// Turns the name of a key or a candidate into an argument of score().
constexpr std::uint64_t seed(std::string_view name) {
  std::uint64_t hash = name.size();
  for (const char c : name) hash = score(hash, static_cast<unsigned char>(c));
  return hash;
}

// Returns `candidates` in their order for `key`, best first. `name_of` returns the name of a candidate.
template <class Candidate, class NameOf>
std::vector<Candidate> ranked(std::vector<Candidate> candidates, std::string_view key, NameOf name_of) {
  const auto score_of = [&name_of, hash = seed(key)](const Candidate& candidate) {
    return score(hash, seed(std::invoke(name_of, candidate)));
  };
  std::ranges::sort(candidates, std::greater(), score_of);
  return candidates;
}

}  // namespace hansa::rendezvous
