# SPDX-License-Identifier: Apache-2.0
"""Trains a small model with DistributedDataParallel. Every rank must end with the same weights."""

import socket

import torch
import torch.distributed as dist

dist.init_process_group("gloo")
torch.manual_seed(dist.get_rank())
model = torch.nn.parallel.DistributedDataParallel(torch.nn.Linear(4, 1))
for _ in range(5):
    model.zero_grad()
    model(torch.randn(8, 4)).square().mean().backward()
    with torch.no_grad():
        for parameter in model.parameters():
            parameter -= 0.1 * parameter.grad
weights = model.module.weight.sum().item()
print(f"result {dist.get_rank()} {dist.get_world_size()} {socket.gethostname()} {weights}\n", end="", flush=True)
dist.destroy_process_group()
