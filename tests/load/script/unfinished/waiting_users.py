"""A locustfile in which each user keeps asking for one of `PATHS`. Those that end in /stream are read as streams."""

import os

import locust

import swarmproof

CLIENTS = {"Requests": locust.HttpUser, "Fast": locust.FastHttpUser, "Ours": swarmproof.FastHttpUser}


def user_of(path):
    def ask(user):
        if path.endswith("/stream"):
            for _ in user.client.get(path, stream=True).iter_content(2):
                pass
        else:
            user.client.get(path)

    members = {"tasks": [ask], "wait_time": locust.constant(0.1), "__module__": __name__}
    return type(path.title().replace("/", ""), (CLIENTS[os.environ["CLIENT"]],), members)


globals().update({user.__name__: user for user in map(user_of, os.environ["PATHS"].split())})
