#include "extensions/search/read_set.h"

#include <algorithm>

namespace hansa::search {

ReadSetCache::Answers ReadSetCache::get(const std::string& key) {
  const MutexLock lock(mutex_);
  const auto found = std::ranges::find_if(sets_, [&key](const auto& set) { return set.first == key; });
  if (found == sets_.end()) return {};
  std::rotate(sets_.begin(), found, found + 1);
  return sets_.front().second;
}

void ReadSetCache::put(std::string key, Answers answers) {
  const MutexLock lock(mutex_);
  std::erase_if(sets_, [&key](const auto& set) { return set.first == key; });
  sets_.emplace_front(std::move(key), std::move(answers));
  if (sets_.size() > max_cached_read_sets) sets_.pop_back();
}

ReadSet::ReadSet(const auth::Access& caller, ReadSetCache& cache, Budget& budget)
    : caller_(caller),
      cache_(cache),
      budget_(budget),
      everything_(caller.policy()->reads_everything(caller.identity())) {
  if (!everything_) key_ = caller.policy()->read_set_key(caller.identity());
  if (!key_.empty()) answers_ = cache_.get(key_);
}

bool ReadSet::look_up(const RepositoryEntry& repository) {
  using Answer = ReadSetCache::Answer;
  if (repository.id >= answers_.size()) answers_.resize(repository.id + 1, Answer::unknown);
  Answer& answer = answers_[repository.id];
  if (answer == Answer::unknown && outcome_) {
    answer = may_read(caller_, repository.name) ? Answer::allowed : Answer::denied;
    changed_ = true;
    outcome_ = budget_.spend();
  }
  return answer == Answer::allowed;
}

ReadSetCache::Answer ReadSet::common_answer(const std::vector<std::uint32_t>& ids) const {
  using Answer = ReadSetCache::Answer;
  if (ids.empty()) return Answer::denied;
  if (everything_) return Answer::allowed;
  const auto answer_of = [this](std::uint32_t id) { return id < answers_.size() ? answers_[id] : Answer::unknown; };
  const Answer first = answer_of(ids.front());
  return std::ranges::all_of(ids, [&](std::uint32_t id) { return answer_of(id) == first; }) ? first : Answer::unknown;
}

Result<void> ReadSet::finish() {
  if (std::exchange(changed_, false) && !key_.empty()) cache_.put(key_, answers_);
  return outcome_;
}

bool may_read(const auth::Access& caller, const std::string& repository) {
  const auto name = oci::RepositoryName::parse(repository);
  return name && caller.may(auth::Action::read, *name);
}

}  // namespace hansa::search
