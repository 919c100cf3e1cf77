#include "store/meta/etcd/endpoints.h"

#include <algorithm>

namespace hansa::meta::etcd {

Result<void> Endpoints::set(std::vector<ChannelSettings> settings) {
  if (settings.empty()) return make_error(ErrorCode::invalid, Subject::config, "etcd needs at least one endpoint");
  const MutexLock guard(mutex_);
  avoided_.clear();
  for (auto& one : settings) {
    if (std::exchange(one.slow, false)) avoided_.insert(one.endpoint);
  }
  if (settings == settings_) {
    choose(current_);
    return {};
  }
  cut_off_.clear();
  std::vector<std::shared_ptr<Channel>> open;
  std::size_t current = 0;
  for (const auto& one : settings) {
    const auto known = std::ranges::find(settings_, one);
    if (known == settings_.end()) {
      HANSA_TRY(auto channel, channels_(one));
      open.push_back(std::move(channel));
      continue;
    }
    const auto at = static_cast<std::size_t>(known - settings_.begin());
    if (at == current_) current = open.size();
    open.push_back(open_.at(at));
  }
  std::erase_if(linearizable_, [&open](const auto& known) {
    return std::ranges::none_of(open, [&known](const auto& channel) { return channel.get() == known.first; });
  });
  std::erase_if(diverged_, [&settings](const std::string& name) {
    return std::ranges::find(settings, name, &ChannelSettings::endpoint) == settings.end();
  });
  settings_ = settings;
  open_ = std::move(open);
  choose(current);
  return {};
}

void Endpoints::choose(std::size_t index) {
  for (const bool may_be_slow : {false, true}) {
    for (std::size_t step = 0; step < settings_.size(); ++step) {
      current_ = (index + step) % settings_.size();
      const std::string& name = settings_.at(current_).endpoint;
      if (!diverged_.contains(name) && (may_be_slow || !avoided_.contains(name))) return;
    }
  }
  current_ = index % settings_.size();
}

std::map<std::string, std::shared_ptr<Channel>> Endpoints::by_name() const {
  const MutexLock guard(mutex_);
  std::map<std::string, std::shared_ptr<Channel>> channels;
  for (std::size_t i = 0; i < open_.size(); ++i) channels.emplace(settings_.at(i).endpoint, open_.at(i));
  return channels;
}

void Endpoints::set_diverged(const std::string& endpoint, bool diverged) {
  const MutexLock guard(mutex_);
  diverged_.erase(endpoint);
  const bool listed = std::ranges::find(settings_, endpoint, &ChannelSettings::endpoint) != settings_.end();
  if (diverged && listed) diverged_.insert(endpoint);
  choose(current_);
}

std::vector<std::string> Endpoints::diverged() const {
  const MutexLock guard(mutex_);
  return {diverged_.begin(), diverged_.end()};
}

std::size_t Endpoints::size() const {
  const MutexLock guard(mutex_);
  return open_.size();
}

std::shared_ptr<Channel> Endpoints::current() const {
  const MutexLock guard(mutex_);
  return open_.at(current_);
}

std::vector<std::shared_ptr<Channel>> Endpoints::all() const {
  const MutexLock guard(mutex_);
  return open_;
}

void Endpoints::use(const std::shared_ptr<Channel>& channel) {
  const MutexLock guard(mutex_);
  const auto known = std::ranges::find(open_, channel);
  if (known == open_.end()) return;
  current_ = static_cast<std::size_t>(known - open_.begin());
  if (diverged_.contains(settings_.at(current_).endpoint)) choose(current_);
}

bool Endpoints::is_avoided(const std::shared_ptr<Channel>& channel) const {
  const MutexLock guard(mutex_);
  const auto index = static_cast<std::size_t>(std::ranges::find(open_, channel) - open_.begin());
  return index < open_.size() && avoided_.contains(settings_.at(index).endpoint);
}

void Endpoints::set_cut_off(const std::shared_ptr<Channel>& channel, bool cut_off) {
  const MutexLock guard(mutex_);
  cut_off_.erase(channel.get());
  if (cut_off && std::ranges::find(open_, channel) != open_.end()) cut_off_.insert(channel.get());
}

void Endpoints::set_linearizable(const std::shared_ptr<Channel>& channel, bool linearizable) {
  const MutexLock guard(mutex_);
  if (std::ranges::find(open_, channel) != open_.end()) linearizable_[channel.get()] = linearizable;
}

bool Endpoints::has_linearizable_reads(const Channel& channel) const {
  const MutexLock guard(mutex_);
  const bool all = std::ranges::all_of(linearizable_, [](const auto& known) { return known.second; });
  return all && linearizable_.contains(&channel);
}

Result<std::shared_ptr<Channel>> Endpoints::new_channel() const {
  ChannelSettings settings;
  {
    const MutexLock guard(mutex_);
    settings = settings_.at(current_);
  }
  return channels_(settings);
}

Endpoints::LeaseChannel Endpoints::current_for_leases() {
  const MutexLock guard(mutex_);
  const std::shared_ptr<Channel>& current = open_.at(current_);
  if (for_leases_.endpoint != current) for_leases_ = {current, channels_(settings_.at(current_)).value_or(current)};
  return for_leases_;
}

void Endpoints::fail_over(const std::shared_ptr<Channel>& failed) {
  const MutexLock guard(mutex_);
  if (open_.at(current_) == failed) choose(current_ + 1);
}

}  // namespace hansa::meta::etcd
