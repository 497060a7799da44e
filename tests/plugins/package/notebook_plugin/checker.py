from dataclasses import replace

from swarmproof.plugins import Checker, FinalReads, Losses, last_acknowledged


class NotesChecker(Checker):
    def check(self, events, asked):
        posts = [one for one in events if one.what == "post" and one.status == "ok"]
        final = FinalReads((one.key, one) for one in events if one.final and one.node not in asked.outdated)
        lost = sum(any(post.value not in read.value for read in final.of.get(post.key, ())) for post in posts)
        losses = Losses("post", len(posts), lost, undecided=final.gap(last_acknowledged(posts)))
        return [replace(losses.as_check(), name=self.name)]
