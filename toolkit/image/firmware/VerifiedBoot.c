/**
  The firmware's boot manager. It starts the kernel, initrd and command line whose hashes are in the
  launch measurement, or powers off. It has no boot options, menu, file system or fallback.

  Any change to this file may change the firmware's hash: see known.ts.
**/
#include <PiDxe.h>

#include <Guid/LinuxEfiInitrdMedia.h>
#include <IndustryStandard/Pci.h>
#include <IndustryStandard/Q35MchIch9.h>
#include <Library/BaseLib.h>
#include <Library/BaseMemoryLib.h>
#include <Library/DebugLib.h>
#include <Library/DevicePathLib.h>
#include <Library/IoLib.h>
#include <Library/MemoryAllocationLib.h>
#include <Library/PciLib.h>
#include <Library/QemuFwCfgLib.h>
#include <Library/UefiBootServicesTableLib.h>
#include <Library/UefiLib.h>
#include <Library/UefiRuntimeServicesTableLib.h>
#include <OvmfPlatforms.h>
#include <Protocol/Bds.h>
#include <Protocol/LoadFile2.h>
#include <Protocol/LoadedImage.h>
#include <Protocol/PciIo.h>

// These functions need neither an allocator nor a provider.
#define OPENSSL_SUPPRESS_DEPRECATED
#include <openssl/sha.h>

#define MAX_FILE_BYTES  SIZE_1GB

typedef struct {
  UINT8    *Bytes;
  UINTN    Size;
} BOOT_FILE;

#pragma pack (1)
typedef struct {
  GUID      Guid;
  UINT16    Size;
  UINT8     Sha256[SHA256_DIGEST_LENGTH];
} HASH_ENTRY;

// The page that QEMU adds to the launch measurement. Source: target/i386/sev.c.
typedef struct {
  GUID          Guid;
  UINT16        Size;
  HASH_ENTRY    Cmdline;
  HASH_ENTRY    Initrd;
  HASH_ENTRY    Kernel;
} HASH_TABLE;

typedef struct {
  VENDOR_DEVICE_PATH          Vendor;
  EFI_DEVICE_PATH_PROTOCOL    End;
} INITRD_PATH;
#pragma pack ()

STATIC BOOT_FILE  mKernel;
STATIC BOOT_FILE  mInitrd;
STATIC BOOT_FILE  mCmdline;

/** The reason goes to I/O port 0x402. A host that ignores the power-off gets an endless loop. */
STATIC VOID
Require (BOOLEAN Condition, CONST CHAR8 *Reason)
{
  if (!Condition) {
    DEBUG ((DEBUG_ERROR, "boot refused: %a\n", Reason));
    gRT->ResetSystem (EfiResetShutdown, EFI_SECURITY_VIOLATION, 0, NULL);
    CpuDeadLoop ();
  }
}

STATIC UINTN
ReadSize (FIRMWARE_CONFIG_ITEM Item)
{
  QemuFwCfgSelectItem (Item);
  return QemuFwCfgRead32 ();
}

/** Copies an item of the host into private memory, so that it cannot change after it is hashed. */
STATIC VOID
Append (BOOT_FILE *File, FIRMWARE_CONFIG_ITEM Item, UINTN Size)
{
  Require (Size <= MAX_FILE_BYTES - File->Size, "a boot file is too large");
  File->Bytes = ReallocatePool (File->Size, File->Size + Size, File->Bytes);
  Require (File->Bytes != NULL, "a boot file is too large");
  QemuFwCfgSelectItem (Item);
  while (Size > 0) {
    // Each read needs a shared bounce buffer of its size.
    UINTN  Chunk = MIN (Size, SIZE_1MB);
    QemuFwCfgReadBytes (Chunk, File->Bytes + File->Size);
    File->Size += Chunk;
    Size       -= Chunk;
  }
}

STATIC VOID
ReadBootFiles (VOID)
{
  FIRMWARE_CONFIG_ITEM  Item;
  UINTN                 Size;

  Require (QemuFwCfgIsAvailable (), "the machine has no fw_cfg device");
  // QEMU 10 offers the kernel as one file. Older versions offer it in two parts.
  if (!RETURN_ERROR (QemuFwCfgFindFile ("etc/boot/kernel", &Item, &Size))) {
    Append (&mKernel, Item, Size);
  } else {
    Append (&mKernel, QemuFwCfgItemKernelSetupData, ReadSize (QemuFwCfgItemKernelSetupSize));
    Append (&mKernel, QemuFwCfgItemKernelData, ReadSize (QemuFwCfgItemKernelSize));
  }

  Append (&mInitrd, QemuFwCfgItemInitrdData, ReadSize (QemuFwCfgItemInitrdSize));
  Append (&mCmdline, QemuFwCfgItemCommandLineData, ReadSize (QemuFwCfgItemCommandLineSize));
}

STATIC BOOLEAN
Matches (CONST HASH_ENTRY *Entry, GUID Guid, CONST BOOT_FILE *File)
{
  HASH_ENTRY  Expected = { Guid, sizeof (HASH_ENTRY) };
  SHA256_CTX  Context;

  SHA256_Init (&Context);
  SHA256_Update (&Context, File->Bytes, File->Size);
  SHA256_Final (Expected.Sha256, &Context);
  return CompareMem (Entry, &Expected, sizeof (Expected)) == 0;
}

/** An absent file is compared too, as an empty one. */
STATIC VOID
VerifyBootFiles (VOID)
{
  CONST HASH_TABLE  *Table = (VOID *)(UINTN)FixedPcdGet32 (PcdQemuHashTableBase);

  GUID  Header  = { 0x9438d606, 0x4f22, 0x4cc9, { 0xb4, 0x79, 0xa7, 0x93, 0xd4, 0x11, 0xfd, 0x21 } };
  GUID  Kernel  = { 0x4de79437, 0xabd2, 0x427f, { 0xb8, 0x35, 0xd5, 0xb1, 0x72, 0xd2, 0x04, 0x5b } };
  GUID  Initrd  = { 0x44baf731, 0x3a2f, 0x4bd7, { 0x9a, 0xf1, 0x41, 0xe2, 0x91, 0x69, 0x78, 0x1d } };
  GUID  Cmdline = { 0x97d02dd8, 0xbd20, 0x4c94, { 0xaa, 0x78, 0xe7, 0x71, 0x4d, 0x36, 0xab, 0x2a } };

  Require (CompareGuid (&Table->Guid, &Header) && Table->Size == sizeof (*Table), "no kernel hashes");
  Require (Matches (&Table->Kernel, Kernel, &mKernel), "the kernel is not the measured one");
  Require (Matches (&Table->Initrd, Initrd, &mInitrd), "the initrd is not the measured one");
  Require (Matches (&Table->Cmdline, Cmdline, &mCmdline), "the command line is not the measured one");
}

/** The legacy interrupt of each of the chipset's links A to H. */
STATIC UINT8
IrqOfLink (UINTN Link)
{
  return Link % 4 < 2 ? 10 : 11;
}

/** Each bridge rotates a device's pin by the slot number. Q35 does not rotate root slots above 24. */
STATIC VOID
SetInterruptLine (EFI_HANDLE Device)
{
  EFI_PCI_IO_PROTOCOL       *Pci;
  EFI_DEVICE_PATH_PROTOCOL  *Node;
  BOOLEAN                   IsRootSlot = TRUE;
  UINT8                     Pin        = 0;
  UINT8                     Irq;
  UINTN                     Link;

  Require (!EFI_ERROR (gBS->HandleProtocol (Device, &gEfiPciIoProtocolGuid, (VOID **)&Pci)), "PCI");
  Pci->Pci.Read (Pci, EfiPciIoWidthUint8, PCI_INT_PIN_OFFSET, 1, &Pin);
  if (Pin == 0) {
    return;
  }

  Link = Pin - 1;
  for (Node = DevicePathFromHandle (Device); !IsDevicePathEnd (Node); Node = NextDevicePathNode (Node)) {
    if ((DevicePathType (Node) == HARDWARE_DEVICE_PATH) && (DevicePathSubType (Node) == HW_PCI_DP)) {
      UINT8  Slot = ((PCI_DEVICE_PATH *)Node)->Device;
      Link      += IsRootSlot && Slot > 24 ? 0 : Slot;
      IsRootSlot = FALSE;
    }
  }

  Irq = IrqOfLink (Link);
  Pci->Pci.Write (Pci, EfiPciIoWidthUint8, PCI_INT_LINE_OFFSET, 1, &Irq);
}

STATIC VOID
EnumerateBus (EFI_HANDLE RootBridge)
{
  gBS->ConnectController (RootBridge, NULL, NULL, FALSE);
}

STATIC VOID
ForEachHandle (EFI_GUID *Protocol, VOID (*Visit)(EFI_HANDLE))
{
  EFI_HANDLE  *Handles;
  UINTN       Count;

  if (!EFI_ERROR (gBS->LocateHandleBuffer (ByProtocol, Protocol, NULL, &Count, &Handles))) {
    for (UINTN Index = 0; Index < Count; Index++) {
      Visit (Handles[Index]);
    }

    FreePool (Handles);
  }
}

/** What Linux expects of firmware: PCI addresses and interrupts, and the ACPI tables. */
STATIC VOID
PrepareMachine (VOID)
{
  STATIC CONST CHAR16  Vendor[] = L"EDK II";
  EFI_HANDLE           Handle   = NULL;

  gST->FirmwareVendor = AllocateRuntimeCopyPool (sizeof (Vendor), Vendor);
  gST->Hdr.CRC32      = 0;
  gST->Hdr.CRC32      = CalculateCrc32 (gST, gST->Hdr.HeaderSize);

  ForEachHandle (&gEfiPciRootBridgeIoProtocolGuid, EnumerateBus);
  EfiEventGroupSignal (&gRootBridgesConnectedEventGroupGuid);
  EfiEventGroupSignal (&gEfiEndOfDxeEventGroupGuid);
  gBS->InstallProtocolInterface (&Handle, &gEfiDxeSmmReadyToLockProtocolGuid, EFI_NATIVE_INTERFACE, NULL);

  // Source: Intel's ICH9 datasheet, PIRQ[n]_ROUT and PM1_CNT.SCI_EN.
  for (UINTN Link = 0; Link < 4; Link++) {
    PciWrite8 (POWER_MGMT_REGISTER_Q35 (0x60 + Link), IrqOfLink (Link));
    PciWrite8 (POWER_MGMT_REGISTER_Q35 (0x68 + Link), IrqOfLink (Link));
  }

  ForEachHandle (&gEfiPciIoProtocolGuid, SetInterruptLine);
  IoOr16 (ICH9_PMBASE_VALUE + 4, BIT0);
}

STATIC EFI_STATUS EFIAPI
LoadInitrd (
  EFI_LOAD_FILE2_PROTOCOL   *This,
  EFI_DEVICE_PATH_PROTOCOL  *Path,
  BOOLEAN                   BootPolicy,
  UINTN                     *Size,
  VOID                      *Buffer
  )
{
  BOOLEAN  Fits = Buffer != NULL && *Size >= mInitrd.Size;

  *Size = mInitrd.Size;
  if (!Fits) {
    return EFI_BUFFER_TOO_SMALL;
  }

  CopyMem (Buffer, mInitrd.Bytes, mInitrd.Size);
  return EFI_SUCCESS;
}

/** Linux 5.8 and later ask for the initrd at this device path. */
STATIC VOID
OfferInitrd (VOID)
{
  STATIC EFI_LOAD_FILE2_PROTOCOL  Loader = { LoadInitrd };
  STATIC INITRD_PATH              Path   = {
    { { MEDIA_DEVICE_PATH, MEDIA_VENDOR_DP, { sizeof (VENDOR_DEVICE_PATH) } }, LINUX_EFI_INITRD_MEDIA_GUID },
    { END_DEVICE_PATH_TYPE, END_ENTIRE_DEVICE_PATH_SUBTYPE, { END_DEVICE_PATH_LENGTH } }
  };
  EFI_HANDLE                      Handle = NULL;
  EFI_STATUS                      Status;

  Status = gBS->InstallMultipleProtocolInterfaces (
                  &Handle, &gEfiDevicePathProtocolGuid, &Path, &gEfiLoadFile2ProtocolGuid, &Loader, NULL);
  Require (!EFI_ERROR (Status), "the initrd cannot be passed on");
}

STATIC VOID
StartKernel (VOID)
{
  EFI_HANDLE                 Kernel;
  EFI_LOADED_IMAGE_PROTOCOL  *Image;
  EFI_STATUS                 Status;
  CHAR16                     *Options = AllocatePool (mCmdline.Size * sizeof (CHAR16));

  Require (Options != NULL, "a boot file is too large");
  Require (mCmdline.Size > 0 && mCmdline.Bytes[mCmdline.Size - 1] == 0, "the command line has no end");
  for (UINTN Index = 0; Index < mCmdline.Size; Index++) {
    Options[Index] = mCmdline.Bytes[Index];
  }

  Status = gBS->LoadImage (FALSE, gImageHandle, NULL, mKernel.Bytes, mKernel.Size, &Kernel);
  Require (!EFI_ERROR (Status), "the kernel is not an EFI program");
  Status = gBS->HandleProtocol (Kernel, &gEfiLoadedImageProtocolGuid, (VOID **)&Image);
  Require (!EFI_ERROR (Status), "the kernel is not an EFI program");
  Image->LoadOptions     = Options;
  Image->LoadOptionsSize = (UINT32)(mCmdline.Size * sizeof (CHAR16));
  if (mInitrd.Size > 0) {
    OfferInitrd ();
  }

  EfiSignalEventReadyToBoot ();
  gBS->StartImage (Kernel, NULL, NULL);
}

STATIC VOID EFIAPI
Boot (EFI_BDS_ARCH_PROTOCOL *This)
{
  ReadBootFiles ();
  VerifyBootFiles ();
  PrepareMachine ();
  StartKernel ();
  Require (FALSE, "the kernel returned");
}

EFI_STATUS EFIAPI
VerifiedBootEntry (EFI_HANDLE ImageHandle, EFI_SYSTEM_TABLE *SystemTable)
{
  STATIC EFI_BDS_ARCH_PROTOCOL  BootManager = { Boot };

  return gBS->InstallProtocolInterface (&ImageHandle, &gEfiBdsArchProtocolGuid, EFI_NATIVE_INTERFACE, &BootManager);
}
